//! What brokers are told: facts of the event log, and answers of the gateway itself.

use std::borrow::Cow;

use ironfix_core::message::MsgType;
use rialto_broker::ledger::Order;
use rialto_broker::number::Scale;
use rialto_protocol::types::{ClientOrderId, MatchNumber, Nanos, OrderRef, PortName, Price};
use serde::{Deserialize, Serialize};

use crate::fields::{number_of, value_of};

/// A message to a broker.
#[derive(Clone, Debug)]
pub(crate) enum Told {
    /// An execution report about an order.
    Execution(Box<Execution>),
    /// An execution report about an order that was not accepted.
    Refusal(Box<Refusal>),
    /// A cancel or replace was not carried out.
    CancelReject(Box<CancelReject>),
    /// The answer to a mass cancel.
    MassCancel(Box<MassCancelReport>),
    /// A message that the exchange has no use for.
    BusinessReject(Box<BusinessReject>),
    /// Any of these, which has waited in a file.
    Written(Box<Written>),
}

/// A message as its broker gets it, without header and trailer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Written {
    /// Its type.
    pub(crate) kind: String,
    /// The event of the log that it reports, if it reports one.
    pub(crate) event: Option<u64>,
    /// `tag=value` and the end of the field, for each.
    pub(crate) fields: String,
}

/// The number of an execution report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecId {
    /// The event of the log that it reports.
    Event(u64),
    /// The gateway itself answers: the time in nanoseconds.
    Gateway(u64),
}

/// What happened to an order.
#[derive(Clone, Debug)]
pub(crate) struct Execution {
    pub(crate) id: ExecId,
    pub(crate) time: Nanos,
    pub(crate) what: What,
    /// The order after it.
    pub(crate) order: Order,
    pub(crate) scale: Scale,
    /// The `ClOrdID` of the request that caused it, if that is not the order's.
    pub(crate) request: ClientOrderId,
    /// The order that it took the place of.
    pub(crate) original: ClientOrderId,
    /// In a drop copy: the port that the order was entered through.
    pub(crate) copy_of: Option<PortName>,
    pub(crate) text: Cow<'static, str>,
    /// The id of the question that it answers.
    pub(crate) question: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum What {
    New,
    Replaced,
    Trade {
        match_number: MatchNumber,
        price: Price,
        quantity: u32,
        liquidity: u8,
    },
    Canceled,
    /// The cancel waits for the end of an auction.
    PendingCancel,
    /// The order lost shares, or shows others.
    Restated,
    /// A trade was undone; `of` is its report.
    Busted {
        of: u64,
        match_number: MatchNumber,
        price: Price,
        quantity: u32,
    },
    /// A trade got another price.
    Corrected {
        of: u64,
        match_number: MatchNumber,
        price: Price,
        quantity: u32,
    },
    /// Nothing: the broker has asked how the order is.
    Status,
}

#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) id: ExecId,
    pub(crate) time: Nanos,
    pub(crate) order: ClientOrderId,
    /// What the broker wrote, to tell him which order it is.
    pub(crate) echo: Vec<(u32, String)>,
    /// An `OrdRejReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
    /// Whether it answers a question about an order, and not an order.
    pub(crate) is_status: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct CancelReject {
    pub(crate) time: Nanos,
    pub(crate) order: OrderRef,
    /// An `OrdStatus`.
    pub(crate) status: char,
    pub(crate) request: ClientOrderId,
    pub(crate) original: ClientOrderId,
    pub(crate) is_replace: bool,
    /// A `CxlRejReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
}

#[derive(Clone, Debug)]
pub(crate) struct MassCancelReport {
    /// The event that answers, 0 = the gateway does.
    pub(crate) event: u64,
    pub(crate) time: Nanos,
    pub(crate) request: ClientOrderId,
    /// As asked for.
    pub(crate) kind: u8,
    /// The orders that were canceled; `None` if it was refused.
    pub(crate) affected: Option<u32>,
    pub(crate) text: Cow<'static, str>,
}

#[derive(Clone, Debug)]
pub(crate) struct BusinessReject {
    /// The number and the type of the message.
    pub(crate) number: u64,
    pub(crate) kind: String,
    /// The broker's id of the request, if it has one.
    pub(crate) id: String,
    /// A `BusinessRejectReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
}

impl ExecId {
    pub(crate) fn text(self) -> String {
        match self {
            Self::Event(event) => event.to_string(),
            // The zero keeps it apart from events, which begin at 1.
            Self::Gateway(time) => format!("0-{time}"),
        }
    }

    fn is(self, text: &[u8]) -> bool {
        match self {
            Self::Event(event) => number_of(text) == Some(event),
            Self::Gateway(time) => text.strip_prefix(b"0-").and_then(number_of) == Some(time),
        }
    }
}

impl Written {
    fn number(&self, tag: u32) -> Option<u64> {
        value_of(self.fields.as_bytes(), tag).and_then(number_of)
    }
}

impl Told {
    /// The type of the message.
    pub(crate) fn kind(&self) -> MsgType {
        match self {
            Self::Execution(_) | Self::Refusal(_) => MsgType::ExecutionReport,
            Self::CancelReject(_) => MsgType::OrderCancelReject,
            Self::MassCancel(_) => MsgType::OrderMassCancelReport,
            Self::BusinessReject(_) => MsgType::BusinessMessageReject,
            Self::Written(written) => {
                MsgType::new(&written.kind).unwrap_or(MsgType::ExecutionReport)
            }
        }
    }

    /// The `OrdRejReason` if it refuses an order.
    pub(crate) fn refused_for(&self) -> Option<u32> {
        match self {
            Self::Refusal(refusal) if !refusal.is_status => Some(refusal.reason),
            Self::Written(written) if written.number(150) == Some(8) => {
                written.number(103).and_then(|reason| reason.try_into().ok())
            }
            _ => None,
        }
    }

    /// The event of the log that it reports, if it reports one. Each is reported once.
    pub(crate) fn event(&self) -> Option<u64> {
        let id = match self {
            Self::Execution(execution) => execution.id,
            Self::Refusal(refusal) => refusal.id,
            Self::MassCancel(report) => return Some(report.event).filter(|event| *event > 0),
            Self::CancelReject(_) | Self::BusinessReject(_) => return None,
            Self::Written(written) => return written.event,
        };
        match id {
            ExecId::Event(event) => Some(event),
            ExecId::Gateway(_) => None,
        }
    }

    /// Whether this message of FIX says it.
    pub(crate) fn is(&self, kind: &str, message: &[u8]) -> bool {
        let has =
            |tag, expected: &dyn Fn(&[u8]) -> bool| value_of(message, tag).is_some_and(expected);
        let is_id = |id: &ClientOrderId| {
            let id = id.to_string();
            move |text: &[u8]| text == id.as_bytes()
        };
        match self {
            Self::Execution(execution) => kind == "8" && has(17, &|id| execution.id.is(id)),
            Self::Refusal(refusal) => kind == "8" && has(17, &|id| refusal.id.is(id)),
            Self::CancelReject(reject) => kind == "9" && has(11, &is_id(&reject.request)),
            Self::MassCancel(report) => kind == "r" && has(11, &is_id(&report.request)),
            Self::BusinessReject(reject) => {
                kind == "j" && has(45, &|number| number_of(number) == Some(reject.number))
            }
            Self::Written(written) => {
                let tag = match kind {
                    "8" => 17,
                    "j" => 45,
                    _ => 11,
                };
                let own = value_of(written.fields.as_bytes(), tag);
                kind == written.kind && has(tag, &|value| Some(value) == own)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_recognised_by_its_number() {
        let told = |id| {
            Told::Refusal(Box::new(Refusal {
                id,
                time: Nanos(1),
                order: ClientOrderId::NONE,
                echo: Vec::new(),
                reason: 0,
                text: "".into(),
                is_status: false,
            }))
        };
        let message = |id: &str| format!("8=FIX.4.4\x0135=8\x01117=9\x0117={id}\x0110=000\x01");
        for (id, text, event) in
            [(ExecId::Event(41), "41", Some(41)), (ExecId::Gateway(41), "0-41", None)]
        {
            assert_eq!((id.text().as_str(), told(id).event()), (text, event));
            assert!(told(id).is("8", message(text).as_bytes()));
            assert!(!told(id).is("9", message(text).as_bytes()));
            assert!(!told(id).is("8", message("9").as_bytes()));
        }
    }
}
