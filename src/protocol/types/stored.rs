//! Bounds for the numbers of stored files, as functions for `#[serde(deserialize_with)]`.
//!
//! A checksum does not prove that a number is in range. With these, every parser of a type refuses
//! a number that would overflow in later arithmetic.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::{CASH_DECIMALS_MAX, FrameChain, Position, STORED_NUMBER_LIMIT, STORED_TERM_LIMIT};

/// Reads a value, and refuses it unless `is_possible`.
///
/// # Errors
/// The value cannot be read, or is not possible.
pub fn checked<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    input: D,
    is_possible: impl FnOnce(&T) -> bool,
) -> Result<T, D::Error> {
    let value = T::deserialize(input)?;
    if is_possible(&value) { Ok(value) } else { Err(D::Error::custom("a number is out of range")) }
}

/// Reads a sequence, an index, a size or a count.
///
/// # Errors
/// As [`checked`].
pub fn number<'de, T, D>(input: D) -> Result<T, D::Error>
where
    T: Deserialize<'de> + Copy + TryInto<u64>,
    D: Deserializer<'de>,
{
    checked(input, |&number: &T| number.try_into().is_ok_and(|it| it < STORED_NUMBER_LIMIT))
}

/// Reads a number of an order's shares. The sum of two of them fits their type.
///
/// # Errors
/// As [`checked`].
pub fn shares<'de, D: Deserializer<'de>>(input: D) -> Result<u32, D::Error> {
    checked(input, |&shares| shares <= u32::MAX / 2)
}

/// Reads the number of decimals of a price or of cash.
///
/// # Errors
/// As [`checked`].
pub fn decimals<'de, D: Deserializer<'de>>(input: D) -> Result<u8, D::Error> {
    checked(input, |&decimals| decimals <= CASH_DECIMALS_MAX)
}

/// Reads a term.
///
/// # Errors
/// As [`checked`].
pub fn term<'de, D: Deserializer<'de>>(input: D) -> Result<u32, D::Error> {
    checked(input, |&term| term < STORED_TERM_LIMIT)
}

/// Reads a position in a log.
///
/// # Errors
/// As [`checked`].
pub fn position<'de, D: Deserializer<'de>>(input: D) -> Result<Position, D::Error> {
    checked(input, |position: &Position| position.is_possible())
}

/// Reads the end of a log.
///
/// # Errors
/// As [`checked`].
pub fn chain<'de, D: Deserializer<'de>>(input: D) -> Result<FrameChain, D::Error> {
    checked(input, FrameChain::is_possible)
}
