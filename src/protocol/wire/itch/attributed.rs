//! Add Order with attribution: a resting order and its firm.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::AddOrder;
use crate::types::FirmCode;

/// Add Order with attribution (`F`).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct AttributedOrder {
    /// The fields that Add Order without attribution has too.
    pub order: AddOrder,
    /// The firm that the order belongs to.
    pub firm: FirmCode,
}

const _: () = assert!(size_of::<AttributedOrder>() == 40);
