//! The options for [`Conditions`]. They are not part of [`Options`], which gains no fields.

use super::options::{KEEP_ORIGINAL, each_element};
use super::{ENTER_BYTES_MAX, Enter, Options, Replace, extend};
use crate::types::{Conditions, Nanos, OrderRef, Price};

const EXPIRES: u8 = 0x85;
const KEEP_PLACE: [u8; 3] = [2, 0x86, b'Y'];
const STOP: u8 = 0x87;
const LAST_DATE: u8 = 0x88;
const FIRST_REFERENCE: u8 = 0x89;

/// The size of the largest order or replace with conditions.
pub const CONDITIONAL_BYTES_MAX: usize = ENTER_BYTES_MAX + 30;

/// The conditions of a message with this time in force and appendage. `None` if one is malformed or
/// zero: the order must not trade without it.
#[must_use]
#[inline]
pub fn conditions_in(time_in_force: u8, elements: &[u8]) -> Option<Conditions> {
    let mut found = Conditions::NONE;
    if time_in_force == Conditions::GOOD_TILL_CANCELED {
        found.last_date = Conditions::NO_DATE;
    }
    for element in each_element(elements) {
        match element {
            [EXPIRES, value @ ..] => found.expires = Nanos(number(value)?),
            [STOP, value @ ..] => found.stop = Price(number(value)?),
            [LAST_DATE, value @ ..] => found.last_date = number(value)?.try_into().ok()?,
            _ => {}
        }
    }
    Some(found)
}

/// The first reference of an order that the exchange itself has replaced, from the appendage.
#[must_use]
pub fn first_reference(elements: &[u8]) -> Option<OrderRef> {
    each_element(elements).find_map(|it| number(it.strip_prefix(&[FIRST_REFERENCE])?).map(OrderRef))
}

/// The value of an option; `None` if it is zero or does not have eight bytes.
fn number(value: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(value.try_into().ok()?)).filter(|number| *number != 0)
}

pub(super) fn keeps_place(elements: &[u8]) -> bool {
    each_element(elements).any(|element| element == &KEEP_PLACE[1..])
}

/// Writes an Enter Order with conditions, and returns the size.
#[expect(clippy::missing_panics_doc, reason = "both lengths are constants")]
pub fn emit_enter_with(
    enter: &Enter,
    options: &Options,
    conditions: Conditions,
    out: &mut [u8; CONDITIONAL_BYTES_MAX],
) -> usize {
    let size = enter.emit(options, out.first_chunk_mut().expect("it is longer"));
    append::<Enter>(conditions, true, None, out, size)
}

/// Writes a Replace Order with conditions, and returns the size. If it is invalid its original
/// stays, and if it only has fewer shares it keeps the place in the queue.
#[expect(clippy::missing_panics_doc, reason = "both lengths are constants")]
pub fn emit_replace_with(
    replace: &Replace,
    options: &Options,
    conditions: Conditions,
    out: &mut [u8; CONDITIONAL_BYTES_MAX],
) -> usize {
    let size = replace.emit(options, out.first_chunk_mut().expect("it is longer"));
    let size = extend::<Replace>(out, size, [KEEP_ORIGINAL, KEEP_PLACE].as_flattened());
    append::<Replace>(conditions, true, None, out, size)
}

/// Appends the options for `conditions` and for the `first` reference to a message of `size` bytes
/// whose fixed fields are an `M`, and returns the new size. The stop price is included only while
/// the order `waits` for it.
///
/// An answer has room for them, because it has no client order id and no secondary reference.
#[inline]
pub(super) fn append<M>(
    conditions: Conditions,
    waits: bool,
    first: Option<OrderRef>,
    out: &mut [u8],
    mut size: usize,
) -> usize {
    if conditions == Conditions::NONE && first.is_none() {
        return size;
    }
    let options = [
        (EXPIRES, conditions.expires.0),
        (STOP, if waits { conditions.stop.0 } else { 0 }),
        (LAST_DATE, conditions.date().unwrap_or(0).into()),
        (FIRST_REFERENCE, first.unwrap_or_default().0),
    ];
    for (tag, value) in options {
        if value != 0 {
            // The element's length counts the tag and the eight bytes of the value.
            size = extend::<M>(out, size, &[9, tag]);
            size = extend::<M>(out, size, &value.to_be_bytes());
        }
    }
    size
}
