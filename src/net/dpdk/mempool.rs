//! A pool of packet buffers. It is created before trading and never grows.

use std::ffi::CString;
use std::ptr::NonNull;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use dpdk_sys::rialto_pool;
use tracing::warn;

use super::{Card, DpdkError, Eal, reason};

/// A pool of buffers for complete Ethernet frames. It is freed after its last buffer.
#[derive(Debug)]
pub struct Mempool {
    pool: NonNull<rialto_pool>,
    pub(super) eal: Arc<Eal>,
}

// SAFETY: the pool uses DPDK's default operations (a ring for several producers and consumers) and
// caches per registered thread, so any thread may take and return buffers at any time, also several
// at once. `pool` itself never changes.
unsafe impl Send for Mempool {}
// SAFETY: as above; `&Mempool` allows nothing but those thread-safe operations.
unsafe impl Sync for Mempool {}

impl Mempool {
    /// The length of the buffers. Every DPDK driver can receive into buffers of this length.
    pub const FRAME_BYTES: u16 = 2048;

    /// Makes a pool of `count` buffers; one less than a power of two wastes no memory. The buffers
    /// lie in the port's NUMA node if it has room, because access to another node is slower.
    ///
    /// # Errors
    /// [`DpdkError::Pool`].
    pub fn new(eal: &Arc<Eal>, count: u32) -> Result<Arc<Self>, DpdkError> {
        let node = Card::first(eal).map_or(ANY_NODE, |card| card.node(eal));
        Self::in_node(eal, count, Self::FRAME_BYTES, node)
    }

    /// Makes a pool of buffers of `frame_bytes`, in the NUMA node `node` if that has room.
    pub(crate) fn in_node(
        eal: &Arc<Eal>,
        count: u32,
        frame_bytes: u16,
        node: i32,
    ) -> Result<Arc<Self>, DpdkError> {
        let pool = create(eal, count, frame_bytes, node).or_else(|error| {
            if node < 0 {
                return Err(error);
            }
            let pool = create(eal, count, frame_bytes, ANY_NODE)?;
            warn!(
                target: "dpdk", node, reason = reason(error),
                "packet buffers are not in the NUMA node of the port: reserve hugepages in that \
                 node"
            );
            Ok(pool)
        });
        match pool {
            Ok(pool) => Ok(Arc::new(Self { pool, eal: Arc::clone(eal) })),
            Err(error) => Err(DpdkError::Pool { count, reason: reason(error) }),
        }
    }

    /// The number of free buffers.
    #[must_use]
    pub fn available(&self) -> u32 {
        // SAFETY: the pool lives as long as `self`, and counting is allowed at any time.
        unsafe { dpdk_sys::rialto_pool_available(self.pool.as_ptr()) }
    }

    pub(super) fn as_ptr(&self) -> *mut rialto_pool {
        self.pool.as_ptr()
    }
}

/// Any NUMA node.
const ANY_NODE: i32 = -1;

/// Creates a pool in the memory of a NUMA node, or returns DPDK's error.
fn create(
    _runs: &Eal,
    count: u32,
    frame_bytes: u16,
    node: i32,
) -> Result<NonNull<rialto_pool>, i32> {
    let name = pool_name();
    let mut error = 0;
    // SAFETY: EAL is running, since `_runs` exists. The name is zero-terminated and copied; `error`
    // is valid during the call.
    let pool = unsafe {
        dpdk_sys::rialto_pool_create(name.as_ptr(), count, frame_bytes, node, &raw mut error)
    };
    NonNull::new(pool).ok_or(error)
}

/// A name that no other pool of this process has.
fn pool_name() -> CString {
    static POOLS: AtomicU32 = AtomicU32::new(0);
    let number = POOLS.fetch_add(1, Ordering::Relaxed);
    CString::new(format!("rialto_{number}")).expect("letters and digits hold no zero byte")
}

impl Drop for Mempool {
    fn drop(&mut self) {
        // SAFETY: the pool is freed once, here. Every `Burst` and every `Port` holds an Arc of
        // `self`, so no buffer is in use and no port receives into the pool.
        unsafe { dpdk_sys::rialto_pool_free(self.pool.as_ptr()) };
    }
}
