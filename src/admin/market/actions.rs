//! `rialto market split`, `dividend`, `rename`, `delist` and `revoke`: corporate actions.

use std::{fmt, io};

use rialto_client::SessionClient;
use rialto_config::market::{Defined, parse_symbol};
use rialto_config::{Config, decimal};
use rialto_console::println;
use rialto_control_plane::market::read_defined;
use rialto_engine::order_manager::{Instrument, OrderManager};
use rialto_protocol::types::command::CorporateAction;
use rialto_protocol::types::{
    ActionKind, ActionTerms, Date, Price, Record, Refusal, SessionId, Symbol,
};
use rialto_restart::current_state;
use rialto_runtime::agent::real_time;

use super::operator::{Answer, Operator, active_rules};
use super::phase::symbol;
use crate::AdminError;

/// The arguments that these commands share.
#[derive(Debug, clap::Args)]
pub(super) struct Dated {
    /// The instrument.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    /// The action is carried out when the first trading day from this date on starts.
    #[arg(long, value_name = "YYYY-MM-DD")]
    date: Date,
    /// Accept a date that is past or has been traded.
    #[arg(long)]
    late: bool,
    #[command(flatten)]
    operator: Operator,
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Announce that an instrument's shares are split, or joined.
    #[command(after_help = "Example:\n  \
        rialto market split ACME 2:1 --date 2027-12-01\n\n\
        Positions and the instrument's limits in shares are multiplied, and the last price is \
        divided. Its issuer_account pays for fractions of a share; without one, a split that can \
        leave any is refused.")]
    Split {
        #[command(flatten)]
        of: Dated,
        /// Ratio of new to old shares: 2:1 gives two shares for one, 1:10 gives one share for ten.
        #[arg(value_name = "NEW:OLD", value_parser = ratio)]
        ratio: (u32, u32),
        /// The reference price after the split; by default the last price divided by the ratio.
        #[arg(long, value_name = "PRICE")]
        reference_price: Option<String>,
        /// The price step after the split; by default unchanged.
        #[arg(long, value_name = "PRICE")]
        tick_size: Option<String>,
        /// Shares in a lot after the split; by default unchanged.
        #[arg(long, value_name = "SHARES", default_value_t = 0, hide_default_value = true)]
        lot_size: u32,
    },
    /// Announce a cash dividend, which the issuer's account pays on the ex-date.
    #[command(after_help = "Example:\n  rialto market dividend ACME 0.25 --date 2027-12-01")]
    Dividend {
        #[command(flatten)]
        of: Dated,
        /// The amount for each share, in the instrument's currency.
        amount: String,
    },
    /// Announce an instrument's new symbol.
    #[command(after_help = "Example:\n  rialto market rename ACME ACMX --date 2027-12-01")]
    Rename {
        #[command(flatten)]
        of: Dated,
        /// The symbol from that date on.
        #[arg(value_parser = parse_symbol)]
        new_symbol: Symbol,
    },
    /// Announce that an instrument is no longer traded from a date on.
    #[command(after_help = "Example:\n  rialto market delist ACME --date 2027-12-01")]
    Delist(Dated),
    /// Take back a corporate action that waits.
    #[command(after_help = "Example:\n  rialto market revoke ACME dividend --date 2027-12-01")]
    Revoke {
        #[command(flatten)]
        of: Dated,
        /// The command that announced it.
        #[arg(value_parser = KINDS.map(|it| it.0))]
        action: String,
    },
}

const KINDS: [(&str, ActionKind); 4] = [
    ("split", ActionKind::Split),
    ("dividend", ActionKind::Dividend),
    ("rename", ActionKind::NewSymbol),
    ("delist", ActionKind::Delisting),
];

fn ratio(text: &str) -> Result<(u32, u32), &'static str> {
    let ratio =
        text.split_once(':').and_then(|(new, old)| Some((new.parse().ok()?, old.parse().ok()?)));
    ratio.ok_or("the ratio has two numbers of shares, as in 2:1")
}

pub(super) fn refused(why: impl fmt::Display) -> AdminError {
    io::Error::other(format!("refused: {why}")).into()
}

pub(super) fn run(command: &Command) -> Result<(), AdminError> {
    let (&Dated { symbol, date, late, ref operator }, kind) = match command {
        Command::Split { of, .. } => (of, ActionKind::Split),
        Command::Dividend { of, .. } => (of, ActionKind::Dividend),
        Command::Rename { of, .. } => (of, ActionKind::NewSymbol),
        Command::Delist(of) => (of, ActionKind::Delisting),
        Command::Revoke { of, action } => {
            (of, KINDS.iter().find(|it| it.0 == action).expect("parsed").1)
        }
    };
    // A command without amounts also works far from the logs.
    let defined = operator.current_config().and_then(|config| Ok(read_defined(&config)?));
    let units = |text: Option<&String>, is_cash| {
        let Some(text) = text else { return Ok(0) };
        let defined = defined.as_ref().map_err(refused)?;
        let row = defined
            .instrument(symbol)
            .ok_or_else(|| refused(format!("there is no instrument {symbol}")))?;
        let cash = defined.currency(row.currency).filter(|_| is_cash);
        let units = decimal::parse(text, cash.map_or(row.price_decimals, |it| it.cash_decimals));
        units.map_err(|rule| refused(format!("{text:?} {rule}")))
    };
    let mut action = CorporateAction::new(symbol, ActionTerms::new(kind, date.number()));
    let terms = &mut action.terms;
    match command {
        Command::Split { ratio, reference_price, tick_size, lot_size, .. } => {
            (terms.new_shares, terms.old_shares, terms.lot_size) = (ratio.0, ratio.1, *lot_size);
            terms.reference_price = Price(units(reference_price.as_ref(), false)?);
            terms.tick_size = units(tick_size.as_ref(), false)?;
        }
        Command::Dividend { amount, .. } => terms.amount = units(Some(amount), true)?,
        Command::Rename { new_symbol, .. } => terms.new_symbol = *new_symbol,
        Command::Delist(_) => {}
        Command::Revoke { .. } => action.revokes = 1,
    }
    action.is_late = late.into();
    let ActionTerms { new_shares: new, old_shares: old, .. } = action.terms;
    let is_split = matches!(command, Command::Split { .. });
    let defined = defined.as_ref().ok();
    let is_checked =
        |it: &&Defined| is_split || action.revokes == 0 && it.rules().has_corporate_actions();
    if let Some(defined) = defined.filter(is_checked) {
        defined.check_date(date, real_time(), late).map_err(refused)?;
    }
    let mut session = operator.login(SessionId::BLANK, 0)?;
    if is_split && action.terms.leaves_fractions() {
        check_payer(symbol, defined, &mut session)?;
    }
    let mut requests = operator.requests();
    match requests.ask(&mut session, action.lines()) {
        Err(AdminError::Refused(Some(Refusal::Version))) if is_split => {
            if requests.ask(&mut session, action.split().lines())? != Answer::Done {
                return Err(AdminError::DayRolled);
            }
            println!(
                "{symbol} is split {new}:{old}; add this to its entry in the market file: splits = \
                 {{ {date} = \"{new}:{old}\" }}"
            );
        }
        Err(AdminError::Refused(Some(Refusal::Unknown))) if action.revokes == 1 => {
            return Err(refused("no such action waits; `rialto market show` lists those that do"));
        }
        Err(AdminError::Refused(Some(why))) => {
            return Err(cause(why, kind).map_or(AdminError::Refused(Some(why)), refused));
        }
        Err(error) => return Err(error),
        Ok(Answer::SessionOver) => return Err(AdminError::DayRolled),
        Ok(Answer::Done) if action.revokes == 1 => println!("revoked"),
        Ok(Answer::Done) => {
            println!("announced: it is carried out when the first day from {date} on starts");
        }
    }
    Ok(())
}

/// Refuses a split whose fractions no account pays for. The engine does so only from version 8 of
/// the rules on, so far from the logs an earlier version leaves nobody to check it.
fn check_payer(
    symbol: Symbol,
    defined: Option<&Defined>,
    session: &mut SessionClient,
) -> Result<(), AdminError> {
    match defined {
        Some(defined) if defined.instrument(symbol).is_some_and(|row| !defined.has_issuer(row)) => {
            Err(refused(NO_PAYER))
        }
        None if !active_rules(session)?.fractions_need_a_payer() => Err(refused(
            "the split can leave fractions, and only the logs say whether an issuer_account pays \
             for them: run this on a host of the venue, or run `rialto cluster activate 8` first",
        )),
        _ => Ok(()),
    }
}

const NO_PAYER: &str = "the split can leave fractions of a share, so the instrument needs an \
                        issuer_account in the market file, which pays for them";

/// How to keep holders from losing the fractions of a split.
pub const FRACTIONS_REMEDY: &str =
    "give the instrument an issuer_account with cash, or revoke the split";

/// The holders' loss from a split whose fractional shares are not paid in cash.
fn loss(manager: &OrderManager, row: &Instrument, split: &ActionTerms) -> Option<String> {
    let fractions = manager.unpaid_fractions(row, split);
    let cash = manager.currencies.get(row.currency.0.into())?;
    let values = fractions.iter().map(|it| it.1);
    let [most, all] = [values.clone().max()?, values.fold(0, u64::saturating_add)]
        .map(|units| format!("{} {}", decimal::show(units, cash.cash_decimals), cash.code));
    let parts: u64 = fractions.iter().map(|it| it.0).sum();
    let shares = decimal::show(parts.saturating_mul(10_000) / u64::from(split.old_shares), 4);
    Some(match fractions.len() {
        1 => format!("1 holder loses {shares} new shares worth {all}"),
        count => {
            format!("{count} holders lose {shares} new shares worth {all}, at most {most} each")
        }
    })
}

/// A line for each waiting split by which holders lose fractions.
pub fn split_warnings(config: &Config) -> Result<Vec<String>, AdminError> {
    // The positions cost a replay from the last snapshot.
    if !read_defined(config)?.may_drop_fractions() {
        return Ok(Vec::new());
    }
    let Ok(actions) = waiting_actions(config) else {
        // The desk may not read snapshots that lie outside the logs' directory.
        return Ok(vec!["a split will drop fractions unpaid; `rialto doctor` counts them".into()]);
    };
    let lossy = actions.into_iter().filter(|it| it.loss.is_some());
    Ok(lossy.map(|it| format!("{it}; {FRACTIONS_REMEDY}")).collect())
}

const fn cause(why: Refusal, kind: ActionKind) -> Option<&'static str> {
    Some(match (why, kind) {
        (Refusal::Unknown, ActionKind::Dividend) => {
            "the instrument needs an issuer_account in the market file"
        }
        (Refusal::Unknown, ActionKind::Split) => {
            "no instrument has this symbol, or it needs an issuer_account that pays for fractions"
        }
        (Refusal::Unknown, _) => "no instrument has this symbol",
        (Refusal::Phase, _) => "the instrument is retired",
        (Refusal::Balance, _) => "the issuer's account lacks the cash",
        (Refusal::Day, _) => "that date has been traded; --late accepts it",
        (Refusal::Invalid, ActionKind::Dividend) => {
            "the amount must be above zero, and leave a price of at least a tick"
        }
        (Refusal::Invalid, ActionKind::Split) => {
            "the ratio needs two different numbers from 1 to 10000, and the price after it must be \
             on a tick, at least one tick, and not too high"
        }
        (Refusal::Exists, ActionKind::NewSymbol) => {
            "the new symbol is taken, or another action contradicts this one"
        }
        (Refusal::Exists, ActionKind::Dividend) => {
            "it repeats or contradicts an action that `rialto market show` lists, or its date is \
             not after that of the last split"
        }
        (Refusal::Exists, _) => {
            "it repeats or contradicts another action; `rialto market show` lists those that wait"
        }
        _ => return None,
    })
}

/// A corporate action that waits.
#[derive(Debug)]
pub struct Waiting {
    pub symbol: Symbol,
    pub date: Date,
    /// Its kind and terms, as in "split 2:1".
    pub text: String,
    /// Why it would fail today.
    pub problem: Option<&'static str>,
    /// The loss that holders would have if the action applied today.
    pub loss: Option<String>,
}

/// The waiting actions of this host's log.
pub fn waiting_actions(config: &Config) -> Result<Vec<Waiting>, AdminError> {
    Ok(waiting(current_state(config)?.order_manager()))
}

/// By date.
pub(super) fn waiting(manager: &OrderManager) -> Vec<Waiting> {
    let described = manager.forecast().into_iter().filter_map(|(id, terms, outcome)| {
        let row = manager.instruments.get(id.0.into())?;
        let kind = terms.kind()?;
        let cash = manager.currencies.get(row.currency.0.into())?;
        let text = match kind {
            ActionKind::Split => format!("split {}:{}", terms.new_shares, terms.old_shares),
            ActionKind::Dividend => format!(
                "dividend {} {}",
                decimal::show(terms.amount, cash.cash_decimals),
                cash.code
            ),
            ActionKind::NewSymbol => format!("rename to {}", terms.new_symbol),
            _ => "delist".to_owned(),
        };
        let problem = outcome.err().map(|why| match (why, kind) {
            // The instrument of a waiting action exists, so the unknown account is the issuer's.
            (Refusal::Unknown, ActionKind::Split) => NO_PAYER,
            _ => cause(why, kind).unwrap_or(why.why()),
        });
        Some(Waiting {
            symbol: row.symbol,
            date: Date::from_number(terms.date)?,
            text,
            problem,
            loss: loss(manager, row, &terms),
        })
    });
    described.collect()
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.date, self.symbol, self.text)?;
        match (self.problem, &self.loss) {
            (Some(why), Some(loss)) => write!(f, ", which would fail: {why} (else {loss})"),
            (Some(why), None) => write!(f, ", which would fail: {why}"),
            (None, Some(loss)) => write!(f, ", by which {loss}"),
            (None, None) => Ok(()),
        }
    }
}
