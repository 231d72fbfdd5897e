//! Reg SHO Restriction: whether short sales of an instrument are restricted.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::Header;
use crate::types::Symbol;

/// Reg SHO Short Sale Price Test Restricted Indicator (`Y`).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct ShortSaleRestriction {
    /// Common fields.
    pub header: Header,
    /// The instrument.
    pub symbol: Symbol,
    /// `0` = not restricted, `1` = restricted since an event of this day, `2` = restricted since an
    /// earlier day.
    pub action: u8,
}

const _: () = assert!(size_of::<ShortSaleRestriction>() == 20);
