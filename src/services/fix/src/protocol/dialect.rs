//! Rewrites outbound messages for older engines: as FIX 4.2, and with times in milliseconds.
//!
//! The rest of the gateway writes FIX 4.4 for such a session. The journal has what the broker gets.

use std::borrow::Cow;

use crate::fields::value_of;
use crate::rules::FIX42_TAG_MAX;
use crate::settings::Version;
use crate::tag;
use crate::wire::{OutboundMessage, SOH};

/// The tags with a time of day, which the gateway writes with microseconds.
const TIMES: [u32; 4] =
    [tag::TRANSACT_TIME, tag::MD_ENTRY_TIME, tag::TRAD_SES_START_TIME, tag::LAST_UPDATE_TIME];

pub(super) fn translate(
    message: &OutboundMessage,
    version: Version,
    milliseconds: bool,
) -> Cow<'_, OutboundMessage> {
    if version != Version::Fix42 && !milliseconds {
        return Cow::Borrowed(message);
    }
    let mut translated = OutboundMessage::new(message.msg_type().clone());
    let fields = message.body().split(|byte| *byte == SOH).filter_map(|field| {
        let (tag, value) = str::from_utf8(field).ok()?.split_once('=')?;
        Some((tag.parse().ok()?, value))
    });
    for (tag, value) in fields {
        let point = value.find('.').filter(|_| TIMES.contains(&tag));
        let value = point.and_then(|point| value.get(..=point + 3)).unwrap_or(value);
        if version == Version::Fix42 {
            push_fix42(&mut translated, tag, value, message);
        } else {
            translated.push_str(tag, value);
        }
    }
    Cow::Owned(translated)
}

/// Appends what FIX 4.2 has for a field of `whole`, if anything.
fn push_fix42(message: &mut OutboundMessage, tag: u32, value: &str, whole: &OutboundMessage) {
    let other =
        |tag| value_of(whole.body(), tag).and_then(|it| str::from_utf8(it).ok()).unwrap_or("");
    let exceeds = |most: u32| value.parse().is_ok_and(|number: u32| number > most);
    let value = match (tag, value) {
        (tag::EXEC_TYPE, _) => {
            // FIX 4.2 tells a fill (2) from a partial fill (1). Its `ExecTransType` says whether
            // the report is new (0), a bust (1), a correction (2) or a status (3).
            let fill = || if other(tag::LEAVES_QTY) == "0" { "2" } else { "1" };
            let (exec_trans_type, exec_type) = match value {
                "F" => ("0", fill()),
                "H" => ("1", fill()),
                "G" => ("2", fill()),
                "I" => ("3", other(tag::ORD_STATUS)),
                _ => ("0", value),
            };
            message.push_str(tag::EXEC_TRANS_TYPE, exec_trans_type);
            exec_type
        }
        // The status "replaced" takes precedence over "new" alone.
        (tag::ORD_STATUS, "0") if other(tag::EXEC_TYPE) == "5" => "5",
        // On close is an order type.
        (tag::ORD_TYPE, "1") if other(tag::TIME_IN_FORCE) == "7" => "5",
        (tag::ORD_TYPE, "2") if other(tag::TIME_IN_FORCE) == "7" => "B",
        (tag::TIME_IN_FORCE, "7") => "0",
        // "Broker option" stands for the reasons that came later.
        (tag::CXL_REJ_REASON, _) if exceeds(3) => "2",
        (tag::ORD_REJ_REASON, _) if exceeds(8) => "0",
        (tag::EXEC_RESTATEMENT_REASON, _) if exceeds(5) => "4",
        (tag::SESSION_REJECT_REASON, _) if exceeds(11) => return,
        // A security's "pre-open" becomes "price indication", a session's "unknown" "closed".
        (tag::SECURITY_TRADING_STATUS, "21") => "5",
        (tag::TRAD_SES_STATUS, "0") => "3",
        (tag::TEXT, _) if whole.msg_type().as_str() == "f" => return,
        // The first party of a drop copy is the port.
        (tag::NO_PARTY_IDS, _) => {
            message.push_str(tag::EXEC_BROKER, other(tag::PARTY_ID));
            return;
        }
        // A Logon has `NextExpectedMsgSeqNum` only if the broker's Logon had it.
        (..=FIX42_TAG_MAX | tag::NEXT_EXPECTED_MSG_SEQ_NUM, _) => value,
        _ => return,
    };
    message.push_str(tag, value);
}
