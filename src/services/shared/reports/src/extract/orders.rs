//! Builds the rows of orders, of their events, and of refused orders.

use rialto_protocol::commands;
use rialto_protocol::types::command::Command;
use rialto_protocol::types::event::{
    Accepted, CancelRejected, Canceled, Modified, OrderIdentified, Reduced, Rejected, Replaced,
    Restated, Rested, SelfMatchCanceled,
};
use rialto_protocol::types::{Conditions, OrderRef};

use super::{Extractor, Origin};
use crate::cell::{Letter, Word};
use crate::rows::{ConditionsRow, IdentifierRow, OptionsRow, OrderEventRow, OrderRow, RejectRow};

/// Adds the terms of an order to a row. Accepted and replaced orders and the commands for both have
/// these fields under the same names.
macro_rules! with_terms {
    ($type:ident, $row:expr, $terms:expr) => {
        $type {
            side: Letter($terms.side),
            price: $terms.price,
            quantity: $terms.quantity,
            min_quantity: $terms.min_quantity,
            max_floor: $terms.max_floor,
            time_in_force: Letter($terms.time_in_force),
            expire_seconds: $terms.expire_time_s,
            display: Letter($terms.display),
            intermarket_sweep: Letter($terms.intermarket_sweep),
            post_only: Letter($terms.post_only),
            client_order_id: Word::new(&$terms.cl_ord_id.0),
            ..$row
        }
    };
}

/// The rare terms that all of them have.
macro_rules! options {
    ($terms:expr) => {
        OptionsRow {
            random_reserves: $terms.random_reserves,
            price_type: Letter($terms.price_type),
            peg_offset: $terms.peg_offset,
            discretion_price: $terms.discretion_price,
            discretion_price_type: Letter($terms.discretion_price_type),
            discretion_peg_offset: $terms.discretion_peg_offset,
            handling: Letter($terms.handling),
            shares_located: Letter($terms.shares_located),
            locate_broker: Word::new(&$terms.locate_broker),
            trade_now: Letter($terms.trade_now),
            ..OptionsRow::default()
        }
    };
}

/// The rare terms of a new order, some of which a Replace does not have.
macro_rules! options_of_new {
    ($terms:expr) => {
        OptionsRow {
            route: Word::new(&$terms.route),
            bbo_weight: Letter($terms.bbo_weight),
            customer_type: Letter($terms.customer_type),
            named_firm: Word::new(&$terms.firm),
            ..options!($terms)
        }
    };
}

impl Extractor {
    pub(super) fn accepted(&mut self, event: &Accepted, origin: Origin<'_>) {
        let row = OrderRow {
            account: event.account,
            sub_account: event.group_id,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            shown: event.shown,
            capacity: Letter(event.capacity),
            cross_type: Letter(event.cross_type),
            self_match: Letter(event.self_match),
            order_state: Letter(event.order_state),
            ..with_terms!(OrderRow, self.order_row(origin), event)
        };
        self.batch.orders.push(row);
        self.options(options_of_new!(event), origin);
        self.conditions((event.conditions(), event.waits()), None, origin);
    }

    pub(super) fn replaced(&mut self, event: &Replaced, origin: Origin<'_>) {
        let row = OrderRow {
            replaces: event.original,
            account: event.account,
            sub_account: event.group_id,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            executed_before: event.executed,
            shown: event.shown,
            capacity: Letter(event.capacity),
            cross_type: Letter(event.cross_type),
            self_match: Letter(event.self_match()),
            order_state: Letter(event.order_state),
            ..with_terms!(OrderRow, self.order_row(origin), event)
        };
        self.batch.orders.push(row);
        self.options(options!(event), origin);
        self.conditions((event.conditions(), event.waits()), event.continues(), origin);
    }

    fn conditions(
        &mut self,
        (of, waits): (Conditions, bool),
        first: Option<OrderRef>,
        origin: Origin<'_>,
    ) {
        self.batch.conditions.extend((of != Conditions::NONE || first.is_some()).then(|| {
            ConditionsRow {
                order_number: origin.sequence,
                day: self.day,
                first_order: first.map_or(origin.sequence, |first| first.0),
                stop_price: of.stop,
                waits: waits.into(),
                expires: of.expires,
                last_date: of.last_date,
            }
        }));
    }

    pub(super) fn identified(&mut self, event: &OrderIdentified, origin: Origin<'_>) {
        if event.client_order_id.is_none() {
            return;
        }
        self.batch.identifiers.push(IdentifierRow {
            sequence: origin.sequence,
            day: self.day,
            order_number: event.order,
            account: event.account,
            identifier: event.client_order_id.to_string(),
        });
    }

    /// The event has only the reason. The terms come from the command.
    pub(super) fn rejected(&mut self, event: &Rejected, origin: Origin<'_>) -> Result<(), String> {
        let row = RejectRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            receive_time: origin.cause.header.receive_time,
            reason: event.reason,
            port: origin.header.port,
            firm: origin.header.firm,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            ..RejectRow::default()
        };
        let (row, options) = match origin.cause.command {
            Command::NewOrder(order) => {
                let row = RejectRow {
                    account: order.account,
                    sub_account: order.group_id,
                    symbol: Word::new(&order.symbol.0),
                    capacity: Letter(order.capacity),
                    cross_type: Letter(order.cross_type),
                    self_match: Letter(order.self_match),
                    ..with_terms!(RejectRow, row, order)
                };
                (row, options_of_new!(order))
            }
            Command::Replace(replace) => {
                let row = RejectRow {
                    replaces_ref_num: replace.orig_user_ref_num,
                    self_match: Letter(replace.self_match()),
                    ..with_terms!(RejectRow, row, replace)
                };
                (row, options!(replace))
            }
            // These requests have no terms.
            Command::MassCancel(_) | Command::DisableEntry(_) | Command::EnableEntry(_) => {
                (row, OptionsRow::default())
            }
            other @ (commands! {
                TermStart DayStart DayEnd Tick StateHash ActivateVersion VenueLimits CurrencyDefine
                FirmDefine PortDefine AccountOpen AccountUpdate Transfer InstrumentDefine
                InstrumentUpdate InstrumentSplit SecretReplace TimeZone Fee FeeRemove RiskLimit
                Calendar PriceBand PortUp PortDown Cancel Modify AccountQuery BustTrade
                TradeCorrection Halt Resume SetPhase Put TickTableDefine InstrumentName
                CorporateAction IssueDefine
            }) => {
                return Err(format!("a rejected order that another command caused: {other:?}"));
            }
        };
        self.batch.rejects.push(row);
        self.options(options, origin);
        Ok(())
    }

    fn options(&mut self, mut options: OptionsRow, origin: Origin<'_>) {
        if options != OptionsRow::default() {
            (options.sequence, options.day) = (origin.sequence, self.day);
            self.batch.options.push(options);
        }
    }

    pub(super) fn canceled(&mut self, event: &Canceled, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.order,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            quantity: event.decrement,
            leaves: event.leaves,
            reason: Letter(event.reason),
            ..self.order_event("canceled", origin)
        });
    }

    pub(super) fn self_match_canceled(&mut self, event: &SelfMatchCanceled, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.order,
            contra_order: event.contra,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            price: event.price,
            quantity: event.decrement,
            leaves: event.leaves,
            reason: Letter(event.strategy),
            ..self.order_event("self_match_canceled", origin)
        });
    }

    pub(super) fn modified(&mut self, event: &Modified, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.order,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            leaves: event.quantity,
            reason: Letter(event.side),
            ..self.order_event("modified", origin)
        });
    }

    pub(super) fn rested(&mut self, event: &Rested, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.order,
            price: event.price,
            quantity: event.quantity,
            leaves: event.quantity,
            ..self.order_event("rested", origin)
        });
    }

    pub(super) fn restated(&mut self, event: &Restated, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.order,
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            price: event.price,
            quantity: event.quantity,
            reason: Letter(event.reason),
            ..self.order_event("restated", origin)
        });
    }

    pub(super) fn reduced(&mut self, event: &Reduced, origin: Origin<'_>) {
        self.batch.order_events.push(OrderEventRow {
            order_number: event.shown_as,
            quantity: event.quantity,
            leaves: event.leaves,
            ..self.order_event("reduced", origin)
        });
    }

    pub(super) fn cancel_rejected(&mut self, event: &CancelRejected, origin: Origin<'_>) {
        let action = if event.is_pending() { "cancel_pending" } else { "cancel_rejected" };
        self.batch.order_events.push(OrderEventRow {
            channel: event.user_ref_idx,
            user_ref_num: event.user_ref_num,
            ..self.order_event(action, origin)
        });
    }

    /// The columns that every order has.
    fn order_row(&self, origin: Origin<'_>) -> OrderRow {
        OrderRow {
            order_number: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            receive_time: origin.cause.header.receive_time,
            port: origin.header.port,
            firm: origin.header.firm,
            instrument: origin.header.instrument,
            ..OrderRow::default()
        }
    }

    /// The columns that every event of an order has.
    fn order_event(&self, action: &'static str, origin: Origin<'_>) -> OrderEventRow {
        OrderEventRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            receive_time: origin.cause.header.receive_time,
            action,
            port: origin.header.port,
            instrument: origin.header.instrument,
            ..OrderEventRow::default()
        }
    }
}
