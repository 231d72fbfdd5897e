//! Session-level checks of inbound messages: the header of each, and the body of session messages.

use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};

use super::{Now, SessionIdentity};
use crate::fields::{flag, number_of, text, time_of};
use crate::rules::dictionaries;
use crate::settings::Version;
use crate::tag;
use crate::wire::{Inbound, RejectReason};

/// Limit on the difference between a `SendingTime` and the gateway's clock.
pub(crate) const CLOCK_SKEW_MAX: Duration = Duration::from_mins(2);
/// `OrigSendingTime` may be this much after `SendingTime`, because their precision can differ.
const ROUNDING: Duration = Duration::from_secs(1);
/// The tags that every header has after `MsgType`.
const REQUIRED: [u32; 4] =
    [tag::MSG_SEQ_NUM, tag::SENDER_COMP_ID, tag::SENDING_TIME, tag::TARGET_COMP_ID];

/// The value of a sequence number field. The bound leaves room to count on.
pub(super) fn number(message: &RawMessage<'_>, tag: u32) -> Option<u64> {
    number_of(message.get_field(tag)?.value).filter(|number| *number < u64::MAX / 2)
}

const fn is_header(tag: u32) -> bool {
    matches!(
        tag,
        8 | 9 | 34 | 35 | 43 | 49 | 50 | 52 | 56 | 57 | 90 | 91 | 97 | 115 | 116 | 122 | 128 | 129
            | 142..=145 | 212 | 213 | 347 | 369 | 370 | 627..=630 | 1128 | 1129 | 1156
    )
}

fn fault(code: u32, tag: u32, text: &str) -> Result<(), RejectReason> {
    Err(RejectReason::new(code, text).with_ref_tag(tag))
}

/// Faults that end the session: a foreign `CompID`, or a wrong clock.
pub(super) fn origin(
    message: &RawMessage<'_>,
    identity: &SessionIdentity,
    now: Now,
) -> Result<(), RejectReason> {
    for (tag, expected) in
        [(tag::SENDER_COMP_ID, &identity.broker), (tag::TARGET_COMP_ID, &identity.exchange)]
    {
        let given = message.get_field(tag).filter(|field| !field.is_empty());
        if given.is_some_and(|field| field.value != expected.as_bytes()) {
            return fault(
                RejectReason::COMP_ID_PROBLEM,
                tag,
                &format!("wrong CompID: tag {tag} must be {expected}"),
            );
        }
    }
    let Some(value) = text(message, tag::SENDING_TIME) else { return Ok(()) };
    let Some(sent) = time_of(value) else { return Ok(()) };
    if Duration::from_nanos(sent.0.abs_diff(now.time.0)) > CLOCK_SKEW_MAX {
        return fault(
            RejectReason::SENDING_TIME_ACCURACY,
            tag::SENDING_TIME,
            "SendingTime(52) is more than two minutes off; check your clock",
        );
    }
    let original = flag(message, tag::POSS_DUP_FLAG)
        .then(|| time_of(text(message, tag::ORIG_SENDING_TIME)?))
        .flatten();
    if original.is_some_and(|first| Duration::from_nanos(first.0.saturating_sub(sent.0)) > ROUNDING)
    {
        return fault(
            RejectReason::SENDING_TIME_ACCURACY,
            tag::ORIG_SENDING_TIME,
            "OrigSendingTime(122) is later than SendingTime(52)",
        );
    }
    Ok(())
}

/// A possible duplicate must say when it was first sent. A gap fill was never sent before.
pub(super) fn duplicate(message: &RawMessage<'_>) -> Result<(), RejectReason> {
    if !flag(message, tag::POSS_DUP_FLAG) || *message.msg_type() == MsgType::SequenceReset {
        return Ok(());
    }
    match text(message, tag::ORIG_SENDING_TIME).map(time_of) {
        None => fault(
            RejectReason::REQUIRED_TAG_MISSING,
            tag::ORIG_SENDING_TIME,
            "PossDupFlag(43) requires OrigSendingTime(122)",
        ),
        Some(None) => fault(
            RejectReason::INCORRECT_FORMAT,
            tag::ORIG_SENDING_TIME,
            "OrigSendingTime(122) is not a UTCTimestamp",
        ),
        Some(Some(_)) => Ok(()),
    }
}

/// Faults that get a `Reject`, after which the session goes on.
pub(super) fn form(inbound: &Inbound<'_>, version: Version) -> Result<(), RejectReason> {
    let Inbound { message, defect } = inbound;
    if let Some(defect) = defect {
        return Err(defect.clone());
    }
    // Many engines put optional header fields into the body, so only these must precede it.
    let mut is_in_body = false;
    let mut seen = [false; REQUIRED.len()];
    for field in message.fields() {
        if field.is_empty() {
            return fault(RejectReason::TAG_WITHOUT_VALUE, field.tag, "the tag has no value");
        }
        is_in_body |= !is_header(field.tag);
        if let Some(index) = REQUIRED.iter().position(|tag| *tag == field.tag) {
            if std::mem::replace(&mut seen[index], true) {
                return fault(
                    RejectReason::TAG_REPEATED,
                    field.tag,
                    "the tag appears more than once",
                );
            } else if is_in_body {
                return fault(
                    RejectReason::TAG_OUT_OF_ORDER,
                    field.tag,
                    "the tag belongs to the header, before the body",
                );
            }
        }
    }
    if let Some(index) = seen.iter().position(|is_seen| !is_seen) {
        return fault(
            RejectReason::REQUIRED_TAG_MISSING,
            REQUIRED[index],
            "a required tag of the header is missing",
        );
    }
    if text(message, tag::SENDING_TIME).and_then(time_of).is_none() {
        return fault(
            RejectReason::INCORRECT_FORMAT,
            tag::SENDING_TIME,
            "SendingTime(52) is not a UTCTimestamp",
        );
    }
    if version == Version::Fix50Sp2 && text(message, tag::APPL_VER_ID).is_some_and(|id| id != "9") {
        return fault(
            RejectReason::UNSUPPORTED_VERSION,
            tag::APPL_VER_ID,
            "ApplVerID(1128) must be 9, FIX 5.0 SP2",
        );
    }
    duplicate(message)?;
    session_body(message, version)
}

/// Checks the body of a session message. A Logon, a Logout and a `Reject` may have further tags.
fn session_body(message: &RawMessage<'_>, version: Version) -> Result<(), RejectReason> {
    let (required, optional): (&[u32], &[u32]) = match message.msg_type() {
        MsgType::Heartbeat => (&[], &[tag::TEST_REQ_ID]),
        MsgType::TestRequest => (&[tag::TEST_REQ_ID], &[]),
        MsgType::ResendRequest => (&[tag::BEGIN_SEQ_NO, tag::END_SEQ_NO], &[]),
        MsgType::SequenceReset => (&[tag::NEW_SEQ_NO], &[tag::GAP_FILL_FLAG]),
        _ => return Ok(()),
    };
    let mut seen = Vec::new();

    for field in message.fields().filter(|field| !is_header(field.tag)) {
        match field.tag {
            tag::SIGNATURE | tag::SIGNATURE_LENGTH => {}
            tag if seen.contains(&tag) => {
                return fault(RejectReason::TAG_REPEATED, tag, "the tag appears more than once");
            }
            tag if required.contains(&tag) || optional.contains(&tag) => seen.push(tag),
            tag if dictionaries().of(version).get_field(tag).is_some() => {
                return fault(
                    RejectReason::TAG_NOT_DEFINED_FOR_MESSAGE,
                    tag,
                    "the tag is not defined for this message type",
                );
            }
            tag => return fault(RejectReason::INVALID_TAG, tag, "invalid tag"),
        }
        let is_valid = match field.tag {
            tag::BEGIN_SEQ_NO | tag::END_SEQ_NO | tag::NEW_SEQ_NO => {
                number(message, field.tag).is_some()
            }
            tag::TEST_REQ_ID => field.len() <= 256 && field.as_str().is_ok(),
            tag::GAP_FILL_FLAG => matches!(field.value, b"Y" | b"N"),
            _ => true,
        };
        if !is_valid {
            return fault(
                RejectReason::INCORRECT_FORMAT,
                field.tag,
                "the value has an incorrect format",
            );
        }
    }
    match required.iter().find(|tag| !seen.contains(tag)) {
        Some(tag) => fault(RejectReason::REQUIRED_TAG_MISSING, *tag, "a required tag is missing"),
        None => Ok(()),
    }
}
