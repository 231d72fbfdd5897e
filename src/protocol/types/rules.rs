//! The rules of the exchange that depend on the active version of the engine's logic.

use serde::{Deserialize, Serialize};

use super::command::{Command, RiskLimit};
use super::{ListingRules, Safeguards};

/// The rules of a version.
///
/// For each rule that a version changes there is a predicate here, named after the new rule. Code
/// that applies the rule asks the predicate and keeps the earlier behaviour too, because old logs
/// are replayed under the version that was active when they were written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Rules {
    version: u32,
}

impl Rules {
    /// The rules with which every log begins.
    #[doc(hidden)]
    pub const FIRST: Self = Self::of(1);

    /// The reason of the halt that is a break, and of the resumption that ends only such a halt.
    #[doc(hidden)]
    pub const BREAK: [u8; 4] = *b"BRK ";

    /// The rules of `version`.
    #[doc(hidden)]
    #[must_use]
    pub const fn of(version: u32) -> Self {
        Self { version }
    }

    /// The version.
    #[doc(hidden)]
    #[must_use]
    pub const fn version(self) -> u32 {
        self.version
    }

    /// An order trades only within the price band. Before version 2, an order that would have
    /// traded outside the band paused trading.
    #[doc(hidden)]
    #[must_use]
    pub const fn band_is_a_limit(self) -> bool {
        self.version >= 2
    }

    /// A mass cancel, and disabling or enabling order entry, apply to the port that asks, or to all
    /// ports of its firm if the request says so. Before version 2 they always applied to the firm.
    #[doc(hidden)]
    #[must_use]
    pub const fn requests_are_of_the_port(self) -> bool {
        self.version >= 2
    }

    /// The new order of a Replace keeps the self-match strategy of the original, unless the Replace
    /// names another. Before version 2 it had none.
    #[doc(hidden)]
    #[must_use]
    pub const fn replace_keeps_self_match(self) -> bool {
        self.version >= 2
    }

    /// The first full cancel of an order that is final for its auction is noted and answered.
    /// Before version 2 every such cancel was rejected.
    #[doc(hidden)]
    #[must_use]
    pub const fn late_cancels_are_noted(self) -> bool {
        self.version >= 2
    }

    /// The feed sends a trading state for halts and pauses, and an indication when an auction
    /// begins. Before version 2 it sent a trading state for every phase of the day.
    #[doc(hidden)]
    #[must_use]
    pub const fn only_halts_are_told(self) -> bool {
        self.version >= 2
    }

    /// A trade is busted only if the day's counts of traded shares cover both of its sides. Before
    /// version 2, one side's shares were enough if one account was on both sides.
    #[doc(hidden)]
    #[must_use]
    pub const fn busts_need_both_sides(self) -> bool {
        self.version >= 2
    }

    /// The feed names the firm of an order that asks for attribution (display `A`), and says which
    /// instruments may not be sold short. Before version 2 every order in the feed was anonymous.
    #[doc(hidden)]
    #[must_use]
    pub const fn feed_names_firms_and_bans(self) -> bool {
        self.version >= 2
    }

    /// Operators can change instruments, secrets, fees and the time zone, and split shares. The
    /// snapshot format of earlier versions has no room for the results.
    #[doc(hidden)]
    #[must_use]
    pub const fn definitions_change(self) -> bool {
        self.version >= 2
    }

    /// Orders may have a client order id, which an account can use once a day. In version 1 no
    /// command has one, because programs that know only version 1 stop at a command with a third
    /// line.
    #[doc(hidden)]
    #[must_use]
    pub const fn orders_have_ids(self) -> bool {
        self.version >= 2
    }

    /// Compliance and the kill switch suspend accounts for causes of their own, which a change of
    /// the account's definition does not lift. Before version 3 an account had only its status.
    #[doc(hidden)]
    #[must_use]
    pub const fn suspensions_have_causes(self) -> bool {
        self.version >= 3
    }

    /// The reference of a transfer is carried out once for ever. Before version 3 it could be used
    /// again from the second day after its transfer on, and transfers were limited per day.
    #[doc(hidden)]
    #[must_use]
    pub const fn references_last(self) -> bool {
        self.version >= 3
    }

    /// A Replace can ask that its original stays if it is invalid. Before version 3 every invalid
    /// Replace canceled the original.
    #[doc(hidden)]
    #[must_use]
    pub const fn replace_may_keep_original(self) -> bool {
        self.version >= 3
    }

    /// The rejection of an order has the order's client order id, also if the order is malformed.
    /// Before version 3 it had none.
    #[doc(hidden)]
    #[must_use]
    pub const fn rejections_have_ids(self) -> bool {
        self.version >= 3
    }

    /// The log has a registry, and the venue has ports of its own. Before version 3 the name of a
    /// port gave it no rights and no limits.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_registry(self) -> bool {
        self.version >= 3
    }

    /// Instruments may have listing rules and long names, and there are tick tables. Before version
    /// 3 an instrument had one tick size, no daily limit, and a name of 16 ASCII characters.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_listing_rules(self) -> bool {
        self.version >= 3
    }

    /// A firm's oldest client order ids are forgotten. Before version 4 it had a quota for the day.
    #[doc(hidden)]
    #[must_use]
    pub const fn ids_have_a_window(self) -> bool {
        self.version >= 4
    }

    /// The venue's limits can be raised between two days. Before version 4 they never changed.
    #[doc(hidden)]
    #[must_use]
    pub const fn capacity_can_rise(self) -> bool {
        self.version >= 4
    }

    /// A halt is an instrument's, the market's or a recovery's, and each ends only by its own
    /// command. Before version 4 any resumption or change of phase ended it.
    #[doc(hidden)]
    #[must_use]
    pub const fn halts_have_causes(self) -> bool {
        self.version >= 4
    }

    /// Daily limits and risk sums hold for all sessions of a date, and limits and bands are at
    /// least a tick wide. Before version 4 each session began anew.
    #[doc(hidden)]
    #[must_use]
    pub const fn limits_are_of_the_date(self) -> bool {
        self.version >= 4
    }

    /// The last price and the close are those of trades that stand. Before version 4 a bust or a
    /// correction changed neither, and an odd lot could set the close.
    #[doc(hidden)]
    #[must_use]
    pub const fn prices_follow_busts(self) -> bool {
        self.version >= 4
    }

    /// Auctions have a collar, always consider the last price against market orders, and wait
    /// after an outage; and there are [`Safeguards`].
    #[doc(hidden)]
    #[must_use]
    pub const fn has_safeguards(self) -> bool {
        self.version >= 4
    }

    /// Since version 4 corporate actions wait for their dates, and the odd lot that a split leaves
    /// can be sold.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_corporate_actions(self) -> bool {
        self.version >= 4
    }

    /// Since version 4 operators sign their commands, and firms have an LEI.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_supervision(self) -> bool {
        self.version >= 4
    }

    /// Since version 4 orders can have [`Conditions`](super::Conditions) and keep their place in a
    /// Replace, and their ids can have `/` and `:`.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_conditions(self) -> bool {
        self.version >= 4
    }

    /// Since version 4 short positions can be limited.
    #[doc(hidden)]
    #[must_use]
    pub const fn limits_short_positions(self) -> bool {
        self.version >= 4
    }

    /// A triggered stop order stays until it has traded. Before version 5 it was checked like a new
    /// order, and one without a limit became an immediate order.
    #[doc(hidden)]
    #[must_use]
    pub const fn stops_persist(self) -> bool {
        self.version >= 5
    }

    /// On-close orders and orders with an expiry outlive a break, and a session that follows a halt
    /// or carries orders past its opening begins by auction. Before version 5 those orders ended
    /// with the session, and trading began at once.
    #[doc(hidden)]
    #[must_use]
    pub const fn sessions_continue(self) -> bool {
        self.version >= 5
    }

    /// A share with an overdue corporate action does not resume, and the issuer gets the fractions
    /// of a split that it pays for. Before version 5 the share could trade, and fractions vanished.
    #[doc(hidden)]
    #[must_use]
    pub const fn actions_conserve(self) -> bool {
        self.version >= 5
    }

    /// A bust names the earlier trades that stand. Before version 5 only the last 32 trades were
    /// known.
    #[doc(hidden)]
    #[must_use]
    pub const fn busts_name_prices(self) -> bool {
        self.version >= 5
    }

    /// An account that lacks the cash for its limited short positions cannot withdraw shares.
    /// Before version 5 only its cash was kept.
    #[doc(hidden)]
    #[must_use]
    pub const fn short_sales_keep_shares(self) -> bool {
        self.version >= 5
    }

    /// Only an account that was opened for a replay is exempt from tick tables. In version 4 a
    /// certain number was, on every venue.
    #[doc(hidden)]
    #[must_use]
    pub const fn replay_marks_its_account(self) -> bool {
        self.version >= 5
    }

    /// A firm's definition with more open orders raises its limit. Before version 5 it was refused.
    #[doc(hidden)]
    #[must_use]
    pub const fn firm_limits_rise(self) -> bool {
        self.version >= 5
    }

    /// A stop-market order is a stop-limit order whose limit the exchange sets at entry. In version
    /// 5 its price chased the other side of the book.
    #[doc(hidden)]
    #[must_use]
    pub const fn stops_have_protection(self) -> bool {
        self.version >= 6
    }

    /// The log states the price at which a market buy for an auction holds cash. Before version 6
    /// readers had to estimate it.
    #[doc(hidden)]
    #[must_use]
    pub const fn auction_holds_are_told(self) -> bool {
        self.version >= 6
    }

    /// An iceberg shows at least a hundredth of its quantity. Before version 7 a lot was enough.
    #[doc(hidden)]
    #[must_use]
    pub const fn icebergs_show_a_hundredth(self) -> bool {
        self.version >= 7
    }

    /// The least display of an iceberg of `quantity` shares, in whole lots; 0 without such a rule.
    #[doc(hidden)]
    #[must_use]
    pub const fn display_min(self, quantity: u32, lot: u32) -> u32 {
        if self.icebergs_show_a_hundredth() {
            quantity.div_ceil(100).next_multiple_of(lot)
        } else {
            0
        }
    }

    /// A minimum quantity counts only the fills that it needs. Before version 7 it counted those of
    /// all reserves at its last price.
    #[doc(hidden)]
    #[must_use]
    pub const fn minimums_count_their_fills(self) -> bool {
        self.version >= 7
    }

    /// A halt of the market replaces a break. Before version 7 it was refused during one.
    #[doc(hidden)]
    #[must_use]
    pub const fn halts_replace_breaks(self) -> bool {
        self.version >= 7
    }

    /// Time in which a broker could not log in does not count against its grace period. Before
    /// version 8 the extension that a tick states was ignored, as earlier programs ignore it.
    #[doc(hidden)]
    #[must_use]
    pub const fn outages_extend_graces(self) -> bool {
        self.version >= 8
    }

    /// A login can ask that the loss of its session start no grace period. Before version 8 a
    /// restart canceled the orders that a FIX gateway kept for an absent broker.
    #[doc(hidden)]
    #[must_use]
    pub const fn logins_can_keep_orders(self) -> bool {
        self.version >= 8
    }

    /// A split that can leave fractions of a share is refused unless an issuer's account pays for
    /// them. Before version 8 they were dropped unpaid.
    #[doc(hidden)]
    #[must_use]
    pub const fn fractions_need_a_payer(self) -> bool {
        self.version >= 8
    }

    /// A market order that no collar, band or daily limit bounds stops after 10 %. Before version 8
    /// a buy paid up to twice the last price, and a sale took any price.
    #[doc(hidden)]
    #[must_use]
    pub const fn market_orders_have_a_collar(self) -> bool {
        self.version >= 8
    }

    /// An order whose number a carried order has taken is rejected. Before version 8 it counted as
    /// a retransmission, and got no answer.
    #[doc(hidden)]
    #[must_use]
    pub const fn carried_numbers_are_rejected(self) -> bool {
        self.version >= 8
    }

    /// While the disk is nearly full, orders are rejected with a code that says so, and a Replace
    /// leaves its original. Before version 8 the code blamed the firm, and the original was lost.
    #[doc(hidden)]
    #[must_use]
    pub const fn full_disk_has_a_reason(self) -> bool {
        self.version >= 8
    }

    /// A price above the highest one of the feed is rejected. Before version 8 the feed showed its
    /// highest price instead.
    #[doc(hidden)]
    #[must_use]
    pub const fn feed_bounds_prices(self) -> bool {
        self.version >= 8
    }

    /// A firm without self-match prevention can get it. Before version 8 that needed a new firm.
    #[doc(hidden)]
    #[must_use]
    pub const fn self_match_can_be_set(self) -> bool {
        self.version >= 8
    }

    /// A day that begins under these rules ends at its third midnight at the latest, because the
    /// feed's timestamps hold 78 hours. Before version 8 only a calendar or an operator ended it.
    #[doc(hidden)]
    #[must_use]
    pub const fn days_end_in_time(self) -> bool {
        self.version >= 8
    }

    /// Without a calendar, a venue ends its day at the market's midnight. Before version 9 one day
    /// covered three dates.
    #[doc(hidden)]
    #[must_use]
    pub const fn days_end_at_midnight(self) -> bool {
        self.version >= 9
    }

    /// A market order that its price bound keeps from resting orders is canceled for the collar.
    /// Before version 9 it ended as if the book were empty.
    #[doc(hidden)]
    #[must_use]
    pub const fn collars_are_told(self) -> bool {
        self.version >= 9
    }

    /// In an opening or closing auction that no band or daily limit bounds, a market order has the
    /// bound of continuous trading. Before version 9 it took half or twice the day's first price.
    #[doc(hidden)]
    #[must_use]
    pub const fn auctions_bound_market_orders(self) -> bool {
        self.version >= 9
    }

    /// A Replace, a mass cancel or a switch of order entry whose number a carried order has taken
    /// is rejected, as an order is. Before version 9 it got no answer.
    #[doc(hidden)]
    #[must_use]
    pub const fn carried_numbers_reject_requests(self) -> bool {
        self.version >= 9
    }

    /// A login can ask for a longer grace period after an election or a restart. Before version 9
    /// a FIX broker could lose its orders before its next heartbeat had shown the failure.
    #[doc(hidden)]
    #[must_use]
    pub const fn logins_can_ask_for_grace(self) -> bool {
        self.version >= 9
    }

    /// The number of decimals that an instrument's prices have on a feed configured for `feed`
    /// decimals. Before version 2 the feed had the decimals of each instrument, `own`.
    #[doc(hidden)]
    #[must_use]
    pub const fn feed_decimals(self, feed: u8, own: u8) -> u8 {
        if self.version >= 2 { feed } else { own }
    }

    /// Whether this command exists under these rules. Programs that only know earlier versions stop
    /// at a kind that they do not know, and ignore reserved bytes, so a log has no such command
    /// before the activation.
    #[doc(hidden)]
    #[must_use]
    pub fn have_command(self, command: &Command<'_>) -> bool {
        let no_rules = Some(ListingRules::default());
        match command {
            Command::InstrumentDefine(c) if c.cuts_limit_width() => self.limits_are_of_the_date(),
            Command::InstrumentUpdate(c) if c.cuts_limit_width() => self.limits_are_of_the_date(),
            Command::RiskLimit(c) if c.key == RiskLimit::SHORT_SHARES => {
                self.limits_short_positions()
            }
            Command::Resume(c) if c.ends_recovery() || c.price().is_some() => {
                self.halts_have_causes()
            }
            Command::PortUp(c) if c.extra_grace_s() != 0 => self.logins_can_ask_for_grace(),
            Command::PortUp(c) if c.keeps_orders() => self.logins_can_keep_orders(),
            Command::DayEnd(c) if c.keeps_phases() => self.days_end_at_midnight(),
            Command::DayEnd(c) if c.is_break() => self.sessions_continue(),
            Command::PriceBand(c) if c.safeguards() != Safeguards::NONE => self.has_safeguards(),
            Command::InstrumentDefine(c) if c.rules() != no_rules => self.has_listing_rules(),
            Command::InstrumentUpdate(c) if c.rules() != no_rules => self.has_listing_rules(),
            Command::InstrumentUpdate(_)
            | Command::InstrumentSplit(_)
            | Command::SecretReplace(_)
            | Command::TimeZone(_)
            | Command::FeeRemove(_) => self.definitions_change(),
            Command::AccountUpdate(c) if c.names_cause() => self.suspensions_have_causes(),
            Command::Put(c) if super::Table(c.table).is_of_operators() => self.has_supervision(),
            Command::Put(_) => self.has_registry(),
            Command::CorporateAction(_) | Command::IssueDefine(_) => self.has_corporate_actions(),
            Command::TickTableDefine(_) | Command::InstrumentName(_) => self.has_listing_rules(),
            _ => true,
        }
    }

    /// The snapshot format of an engine under these rules. Snapshots keep the earlier format until
    /// the new version is activated, so that a node can go back to the previous program, which
    /// reads no later format. The earlier format has no room for state that the new version adds.
    #[doc(hidden)]
    #[must_use]
    pub const fn snapshot_format(self) -> u16 {
        match self.version {
            0 | 1 => 7,
            2 => 8,
            3 => 9,
            4 => 10,
            5 => 11,
            6 | 7 => 12,
            8 => 13,
            _ => 14,
        }
    }
}

impl Default for Rules {
    fn default() -> Self {
        Self::FIRST
    }
}
