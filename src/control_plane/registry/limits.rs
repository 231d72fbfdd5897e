//! The limits of a row.

/// The longest key of a row, in bytes.
pub const KEY_BYTES_MAX: usize = 255;
/// The longest value, in bytes of JSON.
pub const VALUE_BYTES_MAX: usize = 60_000;
