//! Stands in for the DPDK ports in a build without DPDK.

use rialto_protocol::types::Nanos;
use rialto_runtime::counters::CounterFile;

/// No ports.
#[derive(Debug)]
pub(crate) struct Devices;

#[expect(clippy::unused_self, reason = "the same functions with DPDK use it")]
impl Devices {
    pub(crate) fn new(_counters: &mut CounterFile) -> Self {
        Self
    }

    #[expect(clippy::unnecessary_wraps, reason = "with DPDK it can fail")]
    pub(crate) fn reload(&self, _config: &rialto_config::Config) -> std::io::Result<()> {
        Ok(())
    }

    pub(crate) fn poll(&self, _now: Nanos) {}

    pub(crate) fn has_link(&self) -> bool {
        true
    }
}
