//! OUCH 5.0, the order entry protocol: messages about orders, from participants and to them. Each
//! message can be parsed and written, for the exchange and for its clients.
//!
//! A message consists of fixed fields, borrowed from the bytes, and an appendage with options. Only
//! [`form_error`] and [`replace_form_error`] check field values, and only whether the protocol
//! allows them.

mod answers;
mod conditions;
mod convert;
mod form;
mod inbound;
mod options;
mod outbound;
mod requests;
mod trades;

pub use answers::{AccountAnswer, EntryAnswer, MassCanceled, Modified, Restated};
pub use conditions::{
    CONDITIONAL_BYTES_MAX, conditions_in, emit_enter_with, emit_replace_with, first_reference,
};
pub use convert::{Stamp, emit};
pub use form::{form_error, replace_form_error};
pub use inbound::{
    CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Inbound, REPLACE_BYTES_MAX, Replace,
};
#[doc(hidden)]
pub use options::PRICE_DECIMALS_BYTES;
pub(crate) use options::price_decimals_element;
#[doc(hidden)]
pub use options::taken_price_decimals;
pub use options::{MalformedAppendage, OPTIONS_BYTES_MAX, Options};
pub use outbound::{
    Accepted, AiqCanceled, CancelRejected, Canceled, Executed, OUT_MAX, Outbound, Rejected,
    Replaced, SystemEvent,
};
pub use requests::{AccountQuery, EntrySwitch, MassCancel, Modify, REQUEST_BYTES_MAX};
pub use trades::{BrokenTrade, TradeCorrection};

/// Why bytes are not an OUCH message, which means that the sender uses another protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OuchError {
    /// The message has no bytes.
    #[error("empty message")]
    Empty,
    /// The type byte is unknown.
    #[error("unknown message type {0:#04x}")]
    UnknownType(u8),
    /// The length does not match the type and the appendage length.
    #[error("message of type {kind:#04x} has an invalid length of {length} bytes")]
    Length {
        /// The type.
        kind: u8,
        /// Size of the whole message, in bytes.
        length: usize,
    },
    /// The appendage is malformed before the option that names the channel, so nobody knows to
    /// which channel the message's number belongs.
    #[error("message of type {0:#04x} has a malformed appendage")]
    Appendage(u8),
}

/// Bytes of the length before an appendage.
const APPENDAGE_LENGTH_BYTES: usize = 2;

/// Whether a message's fixed fields are followed by an appendage.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Appendage {
    Never,
    /// Added to the message by the 2025 version of the specification. An empty appendage is
    /// omitted, so that older clients can read the message.
    Optional,
    Always,
}

/// Splits a message into its fixed fields, of `fixed` bytes, and the elements of its appendage.
#[inline(always)]
fn split(message: &[u8], fixed: usize, appendage: Appendage) -> Result<(&[u8], &[u8]), OuchError> {
    let &[kind, ..] = message else { return Err(OuchError::Empty) };
    let wrong = OuchError::Length { kind, length: message.len() };
    let (fields, rest) = message.split_at_checked(fixed).ok_or(wrong)?;
    if rest.is_empty() && appendage != Appendage::Always {
        return Ok((fields, rest));
    }
    let (&length, elements) = rest.split_first_chunk().ok_or(wrong)?;
    if appendage == Appendage::Never || elements.len() != usize::from(u16::from_be_bytes(length)) {
        return Err(wrong);
    }
    Ok((fields, elements))
}

/// Writes an Enter Order that states the number of decimals of its price, and returns the size.
#[doc(hidden)]
pub fn emit_enter_of(
    enter: &Enter,
    options: &Options,
    decimals: u8,
    out: &mut [u8; ENTER_BYTES_MAX + PRICE_DECIMALS_BYTES],
) -> usize {
    let size = enter.emit(options, out.first_chunk_mut().expect("it is longer"));
    extend::<Enter>(out, size, &price_decimals_element(decimals))
}

/// The size of the largest message that [`emit_replace_or_keep`] writes.
pub const REPLACE_OR_KEEP_BYTES_MAX: usize = REPLACE_BYTES_MAX + options::KEEP_ORIGINAL.len();

/// Writes a Replace Order that is rejected if it is invalid, and then leaves its original as it is
/// (option 0x84). Returns the size.
#[expect(clippy::missing_panics_doc, reason = "both lengths are constants")]
pub fn emit_replace_or_keep(
    replace: &Replace,
    options: &Options,
    out: &mut [u8; REPLACE_OR_KEEP_BYTES_MAX],
) -> usize {
    let size = replace.emit(options, out.first_chunk_mut().expect("it is longer"));
    extend::<Replace>(out, size, &options::KEEP_ORIGINAL)
}

/// Adds an element to the appendage of a message of `size` bytes whose fixed fields are an `M`.
/// Returns the new size.
fn extend<M>(out: &mut [u8], size: usize, element: &[u8]) -> usize {
    let end = size + element.len();
    out[size..end].copy_from_slice(element);
    let elements = end - size_of::<M>() - APPENDAGE_LENGTH_BYTES;
    let length = u16::try_from(elements).expect("a few more than OPTIONS_BYTES_MAX");
    out[size_of::<M>()..][..APPENDAGE_LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
    end
}

/// Writes fixed fields and options to the front of `out` and returns the size of the message. `out`
/// must have room for the largest message.
#[inline(always)]
fn join(fields: &[u8], options: &Options, appendage: Appendage, out: &mut [u8]) -> usize {
    let (head, tail) = out.split_at_mut(fields.len());
    head.copy_from_slice(fields);
    if appendage == Appendage::Never {
        return fields.len();
    }
    let (length, elements) = tail.split_at_mut(APPENDAGE_LENGTH_BYTES);
    let size = options.emit(elements);
    if size == 0 && appendage == Appendage::Optional {
        return fields.len();
    }
    let size_u16 = u16::try_from(size).expect("options are below OPTIONS_BYTES_MAX");
    length.copy_from_slice(&size_u16.to_be_bytes());
    fields.len() + APPENDAGE_LENGTH_BYTES + size
}
