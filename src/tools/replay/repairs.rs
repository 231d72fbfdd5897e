//! The parts of a record that a replay changes or leaves out, because a matching engine cannot
//! reproduce them.

use std::collections::BTreeMap;

use crate::record::Place;

/// A kind of difference between the record and the orders that are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Repair {
    /// An order that is never added enters with all shares that the record takes from it, at the
    /// time that its number suggests. Old orders that nothing touches stay unknown, so the book
    /// shows where the market will go.
    Earlier,
    Corrected,
    Requeued,
    /// An execution out of turn went to the front of its queue.
    Shifted,
    /// The execution of an order that a repair entered behind a user's, although it may be older.
    Withheld,
    /// An execution beyond the best price.
    OutOfTurn,
    Stale,
    Held,
    /// A book stayed crossed. Its market may have been closed while users could still trade,
    /// and its orders return with the shares that users took.
    Withdrawn,
    HiddenLeftOut,
    OtherPrice,
    UnknownOrder,
    Duplicate,
    Excess,
    OutOfRange,
    Backwards,
    UnknownType,
    Lost,
    Cross,
    Halt,
    Bust,
}

impl Repair {
    /// The side that this repair can favour: `user`, `record` or `neither`.
    pub(crate) const fn favours(self) -> &'static str {
        match self {
            // A user may have traded with an order that was not to be had, or seen the future.
            Self::Earlier
            | Self::Withdrawn
            | Self::Stale
            | Self::Duplicate
            | Self::Lost
            | Self::Halt
            | Self::Bust => "user",
            // A user may have missed a fill.
            Self::Withheld
            | Self::OutOfTurn
            | Self::Held
            | Self::HiddenLeftOut
            | Self::OtherPrice
            | Self::UnknownOrder
            | Self::Excess
            | Self::OutOfRange
            | Self::Cross => "record",
            Self::Shifted
            | Self::Corrected
            | Self::Requeued
            | Self::Backwards
            | Self::UnknownType => "neither",
        }
    }

    /// The repair's key in JSON, and its words after a count.
    pub(crate) const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Earlier => {
                ("earlier_orders", "orders from before the record or beyond its levels: entered")
            }
            Self::Corrected => ("corrections", "changes that only the vendor's books show: made"),
            Self::Withheld => (
                "executions_withheld",
                "executions that might let a user jump the queue: sent as cancels",
            ),
            Self::Requeued => (
                "executions_requeued",
                "executions out of turn at the best price: the other orders there re-entered",
            ),
            Self::Shifted => {
                ("executions_shifted", "executions out of turn: given to the front of the queue")
            }
            Self::Withdrawn => (
                "crossed_books",
                "crossed books: emptied until they uncross, but open to you before",
            ),
            Self::OutOfTurn => {
                ("executions_canceled", "executions that no order can reach: sent as cancels")
            }
            Self::Stale => ("stale_orders", "orders whose cancel the record lacks: canceled"),
            Self::Held => ("crossing_orders", "orders in a crossed book: held until it uncrosses"),
            Self::HiddenLeftOut => {
                ("hidden_left_out", "hidden executions not inside the spread: left out")
            }
            Self::OtherPrice => (
                "executions_with_price",
                "executions in an auction or at another price: the order reduced by a cancel",
            ),
            Self::UnknownOrder => ("unknown_orders", "messages about unknown orders: left out"),
            Self::Duplicate => {
                ("duplicate_orders", "order numbers in use: the older order canceled")
            }
            Self::Excess => {
                ("excess_shares", "messages that take more shares than rest: the order ends")
            }
            Self::OutOfRange => {
                ("out_of_range", "prices or sizes beyond the range of OUCH: left out")
            }
            Self::Backwards => ("times_backwards", "times that go backwards: played in file order"),
            Self::UnknownType => ("unknown_types", "messages of unknown types: skipped"),
            Self::Lost => ("gaps", "gaps in the capture: played without their messages"),
            Self::Cross => ("crosses", "auction trades: left out"),
            Self::Halt => ("halts", "halts and pauses: left out"),
            Self::Bust => ("busts", "broken trades: left standing"),
        }
    }
}

/// How often each kind occurred, and where first.
#[derive(Debug, Default)]
pub(crate) struct Repairs(pub(crate) BTreeMap<Repair, (u64, Place)>);

impl Repairs {
    pub(crate) fn count_repair(&mut self, repair: Repair, place: Place) {
        self.0.entry(repair).or_insert((0, place)).0 += 1;
    }
}
