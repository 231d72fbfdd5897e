//! A node without images, for tests and benchmarks in which no node lags far enough to need one.

use rialto_protocol::types::Nanos;

use super::{Images, Offer};
use crate::StoreFailure;

/// Offers no image, and accepts none.
#[derive(Debug)]
pub struct NoImages;

impl Images for NoImages {
    fn offer(&mut self, _: Nanos, _: u64, _: &mut Vec<u8>) -> Option<Offer> {
        None
    }

    fn read(&mut self, _: Nanos, _: u64, _: u64, _: &mut Vec<u8>) -> bool {
        false
    }

    fn rest(&mut self, _: Nanos) {}

    fn begin(&mut self, _: &Offer, _: &[u8]) -> Result<bool, StoreFailure> {
        Ok(false)
    }

    fn take(&mut self, _: u64, _: &[u8]) -> Result<(), StoreFailure> {
        Ok(())
    }

    fn finish(&mut self) -> Result<bool, StoreFailure> {
        Ok(false)
    }
}
