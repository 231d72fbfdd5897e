//! Phases of the naive exchange: what moves an instrument from one to another, and the effect on
//! its orders.

use std::ops::RangeInclusive;

use rialto_protocol::types::Nanos;

use super::{LISTINGS, Naive, price_text};

/// The state of an instrument's trading day.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trading {
    /// In the notation: preopen, opening, continuous, volatility, halted, reopening, closing,
    /// closed.
    pub(super) phase: &'static str,
    /// The most that an order without a limit pays: twice the first price of the day. 0 = no price
    /// yet.
    pub(super) collar: u64,
    /// Width of the price band on each side of its middle, in basis points; 0 = no band.
    band: u64,
    /// The middle of the band; 0 = the last price.
    middle: u64,
    /// The lowest best bid and the highest best offer since the last measurement.
    worst: [Option<u64>; 2],
    /// Default duration of an auction that ends by a timer.
    pub(super) usual_length: Nanos,
    /// Time of the next indication of the auction, or of the next measurement of the band.
    pub(super) indicates: Option<Nanos>,
    /// Time when a timer ends the auction.
    pub(super) ends: Option<Nanos>,
    /// The reasons of its own halt and of the market's.
    pub(super) halts: [Option<&'static str>; 2],
    pub(super) extensions: u64,
    /// The dynamic and the static corridor, in basis points.
    pub(super) corridors: [u64; 2],
    /// The centre of the static one.
    pub(super) anchor: u64,
}

pub(super) const MINUTE: Nanos = Nanos::from_secs(60);

impl Default for Trading {
    fn default() -> Self {
        let (phase, usual_length) = ("continuous", MINUTE);
        let (collar, band, middle, worst) = (0, 0, 0, [None; 2]);
        Self {
            phase,
            collar,
            band,
            middle,
            worst,
            usual_length,
            indicates: None,
            ends: None,
            halts: [None; 2],
            extensions: 0,
            corridors: [0; 2],
            anchor: 0,
        }
    }
}

/// The state of the venue's trading day.
#[derive(Clone, Debug)]
pub(super) struct Day {
    /// The remaining entries of the calendar.
    pub(super) ahead: Vec<(Nanos, &'static str)>,
    /// The calendar's current phase; none without a calendar.
    pub(super) scheduled: Option<&'static str>,
    /// Whether trading has begun, and whether it has ended.
    pub(super) begun: bool,
    pub(super) over: bool,
    pub(super) is_ending: bool,
    pub(super) close: Nanos,
    /// Until then brokers may return after an outage.
    pub(super) reopening: Nanos,
}

impl Default for Day {
    fn default() -> Self {
        let (close, reopening) = (Nanos::MAX, Nanos::ZERO);
        Self {
            ahead: Vec::new(),
            scheduled: None,
            begun: true,
            over: false,
            is_ending: false,
            close,
            reopening,
        }
    }
}

impl Naive {
    /// Advances to the next entry of the calendar.
    pub(super) fn follow_calendar(&mut self) -> Vec<String> {
        let (_, phase) = self.day.ahead.remove(0);
        self.day.scheduled = Some(phase);
        let mut said = Vec::new();
        for listing in 0..LISTINGS.len() {
            let from = self.trading[listing].phase;
            let follows = match phase {
                "opening" => from == "preopen",
                "continuous" => from == "preopen" || from == "opening",
                "closing" => !matches!(from, "halted" | "closed" | "closing"),
                _ => !matches!(from, "halted" | "closed"),
            };
            let trades = phase == "continuous" || (from, phase) == ("closing", "closed");
            if follows && trades && self.earliest_auction(listing) > self.now {
                self.trading[listing].ends = Some(self.day.reopening);
            } else if follows {
                said.extend(self.enter_phase(listing, phase, "", None));
            }
        }
        said
    }

    /// Moves a listing, or all without one, to the phase that an operator chose.
    pub(in super::super) fn set_phase(
        &mut self,
        listing: Option<usize>,
        phase: &'static str,
        seconds: u64,
    ) -> Vec<String> {
        if phase == "halted" {
            return self.switch_halt(listing, "SetPhase", Some(""), 0);
        }
        if self.is_overdue(listing) {
            return vec!["refused SetPhase, Exists".to_owned()];
        }
        self.move_each(listing, "SetPhase", |naive, at| {
            let Trading { phase: from, halts: [own, market], .. } = naive.trading[at];
            if from == phase || market.is_some() || own.is_some() && listing.is_none() {
                return Vec::new();
            }
            naive.trading[at].halts[0] = None;
            naive.enter_phase(at, phase, "", length(seconds))
        })
    }

    fn is_overdue(&self, listing: Option<usize>) -> bool {
        self.due(self.date)
            .iter()
            .any(|it| Some(it.0) == listing && self.trading[it.0].halts[0].is_some())
    }

    /// Imposes the halt of a listing or of the market, or without a reason lifts it.
    pub(in super::super) fn switch_halt(
        &mut self,
        listing: Option<usize>,
        command: &str,
        reason: Option<&'static str>,
        seconds: u64,
    ) -> Vec<String> {
        if reason.is_none() && self.is_overdue(listing) {
            return vec!["refused Resume, Exists".to_owned()];
        }
        let scheduled = self.day.scheduled.filter(|&phase| phase != "continuous");
        self.move_each(listing, command, |naive, at| {
            let Trading { phase: from, halts, .. } = &mut naive.trading[at];
            let (cause, was) = (usize::from(listing.is_none()), halts[0].or(halts[1]));
            if halts[cause].is_some() == reason.is_some() {
                return Vec::new();
            }
            halts[cause] = reason;
            let is = halts[0].or(halts[1]);
            let phase = if is.is_some() { "halted" } else { scheduled.unwrap_or("reopening") };
            if phase == *from || *from == "closed" && listing.is_none() {
                let feed = if *from == "halted" && was != is { " *" } else { "" };
                let (symbol, why) = (LISTINGS[at].symbol, is.unwrap_or(""));
                return vec![format!("{symbol} {}{why}{feed}", shown(from))];
            }
            naive.enter_phase(at, phase, "", length(seconds))
        })
    }

    pub(in super::super) fn set_band(
        &mut self,
        listing: usize,
        (bps, corridors): (u64, [u64; 2]),
        seconds: u64,
    ) -> Vec<String> {
        let length = if seconds == 0 { MINUTE } else { Nanos::from_secs(seconds) };
        self.trading[listing].band = bps;
        self.trading[listing].corridors = corridors;
        self.trading[listing].usual_length = length;
        self.start_band(listing);
        let symbol = LISTINGS[listing].symbol;
        vec![format!("band of {symbol} is {bps} bps, {} ms", length.0 / 1_000_000)]
    }

    /// The prices at which orders of a listing trade in continuous trading; none if there is no
    /// band.
    pub(super) fn band(&self, listing: usize) -> Option<RangeInclusive<u64>> {
        let Trading { phase, band: bps, middle, .. } = self.trading[listing];
        let middle = if middle == 0 { self.last_price[listing] } else { middle };
        self.around(listing, middle, bps).filter(|_| phase == "continuous" && !self.is_supposed)
    }

    pub(super) fn around(
        &self,
        listing: usize,
        middle: u64,
        bps: u64,
    ) -> Option<RangeInclusive<u64>> {
        let width = middle * bps / 10_000;
        let up = |price| self.tick_at_least(listing, price);
        let down = |price| self.tick_at_most(listing, price);
        (middle > 0 && bps > 0).then(|| {
            up(middle.saturating_sub(width).min(down(middle - 1)))
                ..=down(middle + width).max(up(middle + 1))
        })
    }

    pub(super) fn auction_collar(&self, listing: usize) -> Option<RangeInclusive<u64>> {
        let Trading { band, extensions, .. } = self.trading[listing];
        self.around(listing, self.last_price[listing], band * (extensions + 1))
    }

    /// A trade outside one of these starts the volatility auction.
    pub(super) fn corridors(&self, listing: usize) -> Vec<RangeInclusive<u64>> {
        let Trading { corridors, anchor, .. } = self.trading[listing];
        let both = [self.last_price[listing], anchor].into_iter().zip(corridors);
        both.filter_map(|(middle, bps)| self.around(listing, middle, bps)).collect()
    }

    pub(super) fn start_band(&mut self, listing: usize) {
        let trading = &mut self.trading[listing];
        (trading.middle, trading.worst) = (0, [None; 2]);
        if trading.phase == "continuous" {
            trading.indicates = None;
            self.measure_band(listing);
        }
    }

    /// The middle of the band is the last price, unless a higher bid or a lower offer has been in
    /// the book during the whole interval since the last measurement.
    pub(super) fn measure_band(&mut self, listing: usize) {
        let Trading { band, worst: [bid, ask], .. } = self.trading[listing];
        if band == 0 {
            return;
        }
        let last = self.last_price[listing];
        let middle = last.max(bid.unwrap_or(0)).min(ask.unwrap_or(u64::MAX));
        let best = self.best(listing);
        let trading = &mut self.trading[listing];
        (trading.middle, trading.worst) = (if last == 0 { 0 } else { middle }, best);
        trading.indicates = Some(self.now.after(Nanos::from_secs(15)));
    }

    /// Records the best bid and offer for the next measurement.
    pub(in super::super) fn record_best_prices(&mut self) {
        for listing in 0..LISTINGS.len() {
            let [bid, ask] = self.best(listing);
            let worst = &mut self.trading[listing].worst;
            worst[0] = worst[0].min(bid);
            worst[1] = worst[1].zip(ask).map(|(was, is)| was.max(is));
        }
    }

    /// Prices of the best bid and the best offer, if these are shown.
    fn best(&self, listing: usize) -> [Option<u64>; 2] {
        [true, false].map(|buys| {
            let (_, first) = *self.in_turn(listing, buys, "N").first()?;
            (first.shown > 0).then_some(first.ticket.price)
        })
    }

    /// Moves a listing to another phase.
    pub(super) fn enter_phase(
        &mut self,
        listing: usize,
        phase: &'static str,
        why: &str,
        length: Option<Nanos>,
    ) -> Vec<String> {
        let from = self.trading[listing].phase;
        let reopens = (from, phase) == ("closed", "continuous") && self.is_crossed(listing);
        let phase = if reopens { "reopening" } else { phase };
        let mut said = Vec::new();
        let (before, is_outage) = (self.trading[listing].extensions, why == " O1");
        let may_extend = match (from, phase) {
            ("closed", _) => false,
            ("closing", "closed") => before < 2 && !is_outage && !self.day.is_ending,
            _ => phase == "continuous",
        };
        let extends = may_extend && self.collar_edge(listing).is_some();
        let (phase, length) = match (from, phase) {
            _ if !extends => (phase, length),
            ("halted" | "closing", "continuous") => ("reopening", None),
            _ => (from, None),
        };
        if phase == "continuous" && !self.day.begun {
            self.day.begun = true;
            said.push("system StartOfMarket *".to_owned());
        }
        match (from, phase) {
            _ if is_outage => {}
            ("closed", "continuous") => {}
            (_, "continuous") | ("closing", "closed") => {
                said.extend(self.hold_auction(listing, phase));
            }
            (_, "closing") => said.extend(self.take_all(listing, "OH", "Cross")),
            _ => {}
        }
        if phase == "closed" {
            said.extend(self.close_book(listing, false));
        }
        let earliest = self.earliest_auction(listing);
        let trading = &mut self.trading[listing];
        trading.phase = phase;
        trading.indicates = collects(phase).then(|| self.now.after(Nanos::SECOND));
        trading.extensions = if extends { before + 1 } else { 0 };
        let why = trading.halts[0].or(trading.halts[1]).unwrap_or(why);
        let ends = extends || matches!(phase, "volatility" | "reopening");
        trading.ends =
            ends.then(|| self.now.after(length.unwrap_or(trading.usual_length)).max(earliest));
        let feed = if told(from) == told(phase) { "" } else { " *" };
        said.push(format!("{} {}{why}{feed}", LISTINGS[listing].symbol, shown(phase)));
        let waited = |naive: &Self| {
            let mut orders = naive.orders.iter();
            orders.position(|order| {
                let ticket = &order.ticket;
                ticket.listing == listing && order.is_canceled && !naive.is_final(ticket)
            })
        };
        while let Some(at) = waited(self) {
            said.extend(self.take(at, self.orders[at].open, "User"));
        }
        self.start_band(listing);
        if let Some(collar) = self.auction_collar(listing).filter(|_| extends) {
            let [low, high] = [collar.start(), collar.end()].map(|at| price_text(listing, *at));
            let symbol = LISTINGS[listing].symbol;
            said.push(format!("extension {} of {symbol}, collar {low} to {high} *", before + 1));
        }
        if collects(phase) {
            said.extend(self.indicate(listing));
        }
        let is_over = |phase| matches!(phase, "halted" | "closed");
        let all_over = self.trading.iter().all(|trading| is_over(trading.phase));
        if phase == "closed" && all_over && self.day.begun && !self.day.over {
            self.day.over = true;
            said.push("system EndOfMarket *".to_owned());
        }
        said
    }

    /// Carries out a command for one listing, or for all.
    fn move_each(
        &mut self,
        listing: Option<usize>,
        command: &str,
        each: impl Fn(&mut Self, usize) -> Vec<String>,
    ) -> Vec<String> {
        let named = listing.map_or(0..LISTINGS.len(), |at| at..at + 1);
        let said: Vec<_> = named.flat_map(|at| each(self, at)).collect();
        if said.is_empty() { vec![format!("refused {command}, Phase")] } else { said }
    }
}

fn length(seconds: u64) -> Option<Nanos> {
    (seconds > 0).then(|| Nanos::from_secs(seconds))
}

/// Whether a phase collects orders for an auction.
pub(super) fn collects(phase: &str) -> bool {
    !matches!(phase, "continuous" | "halted" | "closed")
}

/// The trading state that the feed reports for a phase: only halts and pauses differ from an
/// ordinary day.
fn told(phase: &str) -> &str {
    if matches!(phase, "halted" | "volatility" | "reopening") { phase } else { "" }
}

pub(super) fn shown(phase: &str) -> &'static str {
    match phase {
        "preopen" => "PreOpen",
        "opening" => "OpeningAuction",
        "continuous" => "Trading",
        "volatility" => "VolatilityAuction",
        "halted" => "Halted",
        "reopening" => "ReopeningAuction",
        "closing" => "ClosingAuction",
        _ => "Closed",
    }
}
