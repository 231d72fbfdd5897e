//! `rialto market bust` and `correct`: finds a trade's full terms in the event log, prints the
//! change, and sends it as a command.
//!
//! Only the event log has a trade's full terms; the node checks them against what it keeps of the
//! trade.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use rialto_config::decimal;
use rialto_console::{print, println};
use rialto_event_store::{Reader, StoreError};
use rialto_protocol::events;
use rialto_protocol::types::command::{BustTrade, CommandHeader, TradeCorrection};
use rialto_protocol::types::event::{CrossTraded, EarlierTrades, Event, Executed, TradeSearch};
use rialto_protocol::types::{
    BustReason, Date, MatchNumber, Nanos, PortId, PortName, Price, Record, SessionId, Symbol,
    TradeSide, TradeTerms,
};
use zerocopy::FromZeros as _;

use super::operator::{Answer, Operator};
use crate::AdminError;
use crate::units::show_price;

/// A log is read forward, so a search goes back by this many events at a time.
const STEP_BACK: u64 = 1 << 16;

/// The trade to change, and the reason.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The trade's match number, from the execution reports of both sides.
    #[arg(long = "match", value_name = "NUMBER")]
    number: u64,
    /// The reason that is sent to both sides.
    #[arg(long, value_name = "REASON", default_value = "supervisory")]
    reason: ReasonWord,
    /// Skip the question whether to go on; required if standard input is not a terminal.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    operator: Operator,
}

/// A reason, as written on the command line.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum ReasonWord {
    /// The trade was clearly erroneous.
    Erroneous,
    /// Both sides agreed.
    Consent,
    /// The exchange's supervision decided it.
    Supervisory,
    /// Somebody outside the exchange decided it.
    External,
}

/// The terms of a trade, with what is needed to print them.
pub(super) struct Found {
    terms: TradeTerms,
    /// Number of decimals of the trade's prices.
    pub(super) decimals: u8,
    ports: BTreeMap<PortId, PortName>,
    log: Reader,
}

/// Busts a trade: cancels it after the fact.
pub(super) fn bust(args: &Args) -> Result<(), AdminError> {
    let found = find(args.operator.current_config()?.logs().events().as_path(), args.number)?;
    println!("bust {}", found.text());
    confirm(args.yes)?;
    propose(args, &found.bust(args.reason.into())?)
}

/// Changes the price of a trade.
pub(super) fn correct(args: &Args, price: &str) -> Result<(), AdminError> {
    let found = find(args.operator.current_config()?.logs().events().as_path(), args.number)?;
    let units = decimal::parse(price, found.decimals).map_err(AdminError::Price)?;
    println!("correct to {} {}", show_price(units, found.decimals), found.text());
    confirm(args.yes)?;
    propose(args, &found.correction(Price(units), args.reason.into()))
}

fn propose(args: &Args, command: &impl Record) -> Result<(), AdminError> {
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    match args.operator.requests().ask(&mut session, command.lines())? {
        Answer::Done => println!("done"),
        Answer::SessionOver => return Err(AdminError::DayRolled),
    }
    session.logout()?;
    Ok(())
}

/// Asks the user at the terminal for confirmation.
fn confirm(yes: bool) -> Result<(), AdminError> {
    if yes {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        return Err(AdminError::Unconfirmed);
    }
    print!("The accounts of both sides will be settled again. Continue? [y/N] ");
    io::stdout().flush()?;
    let mut said = String::new();
    io::stdin().read_line(&mut said)?;
    if matches!(said.trim(), "y" | "Y" | "yes") { Ok(()) } else { Err(AdminError::Unconfirmed) }
}

/// A match number and an order's reference are the sequences of their events, so no other part of
/// the order flow is read.
pub(super) fn find(events: &Path, number: u64) -> Result<Found, AdminError> {
    let mut search = TradeSearch::new(MatchNumber(number));
    let mut decimals = BTreeMap::<Symbol, u8>::new();
    let mut ports = BTreeMap::new();
    let log = Reader::open(events)?;
    learn_near(number, log.clone(), &mut search)?;
    for order in search.orders() {
        learn_near(order.0, log.clone(), &mut search)?;
    }
    log.clone().read_rare(log.committed(), &mut |record| {
        // An event of a later version cannot concern a trade that this version can change.
        let Ok(event) = Event::parse(record.lines) else { return };
        search.learn(record.sequence, &event);
        match event {
            Event::InstrumentDefined(e) => {
                decimals.insert(e.symbol, e.price_decimals);
            }
            Event::PortDefined(e) => {
                ports.insert(e.port, e.name);
            }
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined AccountDefined
                BalanceChanged TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet
                SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
                EntrySwitched AccountAnswered Modified Accepted Rested Executed Canceled Rejected
                Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                TradeBusted TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
                OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    })?;
    let terms = search.terms()?;
    let decimals = decimals.get(&terms.symbol).copied().unwrap_or(0);
    Ok(Found { terms, decimals, ports, log })
}

/// Passes on the event with this sequence, if the log has it, and enough after it for both fills
/// of a trade.
fn learn_near(sequence: u64, mut log: Reader, search: &mut TradeSearch) -> Result<(), AdminError> {
    match log.seek_to_sequence(sequence) {
        Err(StoreError::Retired { .. } | StoreError::NoSequence { .. }) => return Ok(()),
        sought => sought?,
    }
    while let Some(frame) = log.next_frame()?.filter(|it| it.header.first_sequence < sequence + 64)
    {
        for record in frame.records() {
            let record = record?;
            if let Ok(event) = Event::parse(record.lines) {
                search.learn(record.sequence, &event);
            }
        }
    }
    Ok(())
}

impl Found {
    pub(super) fn bust(&self, reason: BustReason) -> Result<BustTrade, AdminError> {
        Ok(self.earlier_trades()?.added_to(&BustTrade {
            header: CommandHeader::internal::<BustTrade>(Nanos::ZERO),
            terms: self.terms,
            reason: reason.byte(),
            ..BustTrade::new_zeroed()
        }))
    }

    /// Reads back from the trade, at most to the start of its date or of the log.
    fn earlier_trades(&self) -> Result<EarlierTrades, AdminError> {
        let mut log = self.log.clone();
        let mut earlier = EarlierTrades::default();
        let first = log.beginning().next_sequence;
        let mut before = self.terms.match_number.0;
        log.read_rare(log.committed(), &mut |record| {
            if let Ok(event) = Event::parse(record.lines) {
                earlier.learn(&self.terms, record.sequence, &event);
            }
        })?;
        while before > first && earlier.needs_before(before) {
            let from = before.saturating_sub(STEP_BACK).max(first);
            let mut trades = Vec::new();
            log.seek_to_sequence(from)?;
            while let Some(frame) = log.next_frame()?.filter(|it| it.header.first_sequence < before)
            {
                for record in frame.records() {
                    let record = record?;
                    let is_trade =
                        [Executed::KIND, CrossTraded::KIND].contains(&record.lines[0].0[0]);
                    if is_trade && (from..before).contains(&record.sequence) {
                        trades.push((record.sequence, record.lines.to_vec()));
                    }
                }
            }
            for (sequence, lines) in trades.iter().rev() {
                if let Ok(event) = Event::parse(lines) {
                    earlier.look_back(*sequence, &event);
                }
            }
            before = from;
        }
        Ok(earlier)
    }

    pub(super) fn correction(&self, price: Price, reason: BustReason) -> TradeCorrection {
        TradeCorrection {
            header: CommandHeader::internal::<TradeCorrection>(Nanos::ZERO),
            terms: self.terms,
            price,
            reason: reason.byte(),
            ..TradeCorrection::new_zeroed()
        }
    }

    pub(super) fn text(&self) -> String {
        let TradeTerms { match_number, price, symbol, quantity, date, buyer, seller, .. } =
            self.terms;
        let day = Date::from_number(date).map_or(date.to_string(), |day| day.to_string());
        format!(
            "trade {match_number} of {day}: {quantity} {symbol} at {}\n  buyer   {}\n  seller  {}",
            show_price(price.0, self.decimals),
            self.side(&buyer),
            self.side(&seller)
        )
    }

    fn side(&self, side: &TradeSide) -> String {
        let port = self.ports.get(&side.port).map_or(side.port.to_string(), PortName::text);
        let account = side.account;
        let number = side.user_ref_num;
        let order = side.order;
        format!("account {account}, port {port}, ref {number}, order {order}")
    }
}

impl From<ReasonWord> for BustReason {
    fn from(word: ReasonWord) -> Self {
        match word {
            ReasonWord::Erroneous => Self::Erroneous,
            ReasonWord::Consent => Self::Consent,
            ReasonWord::Supervisory => Self::Supervisory,
            ReasonWord::External => Self::External,
        }
    }
}
