//! Administers a node for another program, such as `rialto desk`: prepares commands as `rialto
//! market` does, and sends them with request numbers that the program keeps.
//!
//! A program that stores the number before it sends the command can repeat the request after any
//! interruption: the node carries it out once, and the event log has the answer.

use std::path::Path;

use rialto_client::SessionClient;
use rialto_config::market::{Defined, Market};
use rialto_config::{Config, decimal};
use rialto_control_plane::market::{learn_trades, read_defined};
use rialto_control_plane::operator;
use rialto_event_store::Reader;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{BustReason, Line, PortId, PortName, Price, Record, Refusal};

use super::operator::{Answer, Requests};
use super::trade::find;
use super::transfer::{REFERENCE_MAX, Way, prepare};
use crate::AdminError;
use crate::units::show_price;

/// An administrative port of the node on this machine.
#[derive(Debug)]
pub struct Administration {
    config: Config,
    port: PortName,
}

/// The result of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command was carried out.
    Done,
    /// The node refused the command, for this reason if this version knows it.
    Refused(Option<Refusal>),
    /// The port has used a higher number, so this request was not carried out and never will be.
    Overtaken,
}

/// A command, with its effect in words.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// A description of the command.
    pub text: String,
    /// The command. Its request number is zero.
    pub command: Vec<Line>,
}

impl Prepared {
    /// A command with this description.
    #[must_use]
    pub fn new(text: String, command: &impl Record) -> Self {
        Self { text, command: command.lines().to_vec() }
    }
}

impl Administration {
    /// Administers the node with this configuration file through `port`, at which the caller logs
    /// in.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn new(config: &Path, port: PortName) -> Result<Self, AdminError> {
        Ok(Self { config: operator::load(Some(config))?, port: port.upper() })
    }

    /// The node's configuration.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }

    /// The definitions in the node's event log.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn defined(&self) -> Result<Defined, AdminError> {
        let mut defined = self.definitions()?;
        let accounts = defined.accounts().map(|row| row.account).collect();
        learn_trades(&self.config, accounts, &mut defined)?;
        Ok(defined)
    }

    /// As [`Administration::defined`], but without reading the order flow. Not for a plan, which
    /// must know whether an account has traded.
    pub fn definitions(&self) -> Result<Defined, AdminError> {
        Ok(read_defined(&self.config)?)
    }

    /// Sends a command as request number `request` in a session of the port, and waits for its
    /// result. If the node has received the number before, the result is that of the earlier
    /// request.
    ///
    /// # Errors
    /// The result is not known: the node cannot be reached, or did not answer. Then call this again
    /// with the same command and number.
    pub fn send_in(
        &self,
        session: &mut SessionClient,
        command: &[Line],
        request: u64,
    ) -> Result<Outcome, AdminError> {
        self.outcome(Requests::from(request).ask(session, command), request)
    }

    /// As [`Administration::send_in`], in the name of a person.
    pub fn send_for(
        &self,
        person: &str,
        session: &mut SessionClient,
        command: &[Line],
        request: u64,
    ) -> Result<Outcome, AdminError> {
        self.outcome(Requests::from(request).of(person).ask(session, command), request)
    }

    fn outcome(
        &self,
        answer: Result<Answer, AdminError>,
        request: u64,
    ) -> Result<Outcome, AdminError> {
        match answer {
            Ok(Answer::Done) => Ok(Outcome::Done),
            Ok(Answer::SessionOver) => Err(AdminError::DayRolled),
            Err(AdminError::Refused(Some(Refusal::RepeatedRequest))) => self.result_of(request),
            Err(AdminError::Refused(reason)) => Ok(Outcome::Refused(reason)),
            Err(error) => Err(error),
        }
    }

    /// Finds the result of a request in the event log; `Overtaken` if the log has none.
    pub fn result_of(&self, request: u64) -> Result<Outcome, AdminError> {
        let mut events = Reader::open(&self.config.logs().events())?;
        let mut own = PortId::NONE;
        let mut outcome = None;
        events.read_rare(events.committed(), &mut |record| {
            let Ok(event) = Event::parse(record.lines) else { return };
            if let Event::PortDefined(defined) = event
                && defined.name == self.port
            {
                own = defined.port;
            }
            if own.is_none() || EventHeader::view(record.lines).is_none_or(|it| it.port != own) {
                return;
            }
            outcome = outcome.or(match event {
                Event::Refused(refused) if refused.request == request => {
                    let reason = Refusal::from_byte(refused.reason);
                    (reason != Some(Refusal::RepeatedRequest)).then_some(Outcome::Refused(reason))
                }
                event => (event.answers() == Some(request)).then_some(Outcome::Done),
            });
        })?;
        Ok(outcome.unwrap_or(Outcome::Overtaken))
    }

    /// Prepares a deposit, or a withdrawal if `is_out`: an amount such as `25000.00` of a currency,
    /// or whole shares of an instrument. `reference` is the operator's unique number for it.
    ///
    /// # Errors
    /// The account or the asset does not exist, the amount is invalid, or the reference was used.
    pub fn transfer(
        &self,
        is_out: bool,
        account: u32,
        (amount, asset): (&str, &str),
        reference: u64,
    ) -> Result<Prepared, AdminError> {
        let wrong = |why: &str| AdminError::Transfer(why.to_owned());
        if !(1..=REFERENCE_MAX).contains(&reference) {
            return Err(wrong("the reference must be above 0 and have at most 63 bits"));
        }
        let way = if is_out { Way::Out } else { Way::In };
        let command = prepare((account, amount, asset), way, reference, &self.definitions()?)?;
        let command =
            command.ok_or_else(|| wrong("a transfer with this reference was already made"))?;
        let (verb, to) = if is_out { ("withdraw", "from") } else { ("deposit", "to") };
        let asset = command.asset;
        let text = format!("{verb} {amount} {asset} {to} account {account}, reference {reference}");
        Ok(Prepared::new(text, &command))
    }

    /// Prepares the bust of a trade.
    ///
    /// # Errors
    /// The log has no such trade, or it was busted.
    pub fn bust(&self, match_number: u64, reason: BustReason) -> Result<Prepared, AdminError> {
        let found = find(self.config.logs().events().as_path(), match_number)?;
        Ok(Prepared::new(format!("bust {}", found.text()), &found.bust(reason)?))
    }

    /// Prepares the correction of a trade's price.
    ///
    /// # Errors
    /// As [`Administration::bust`], and if the price is invalid.
    pub fn correct(
        &self,
        match_number: u64,
        price: &str,
        reason: BustReason,
    ) -> Result<Prepared, AdminError> {
        let found = find(self.config.logs().events().as_path(), match_number)?;
        let units = decimal::parse(price, found.decimals).map_err(AdminError::Price)?;
        let text = format!("correct to {} {}", show_price(units, found.decimals), found.text());
        Ok(Prepared::new(text, &found.correction(Price(units), reason)))
    }

    /// Prepares the limits of a table `[[limit]]` of the market file, one command for each limit.
    ///
    /// # Errors
    /// The first problem in the table.
    pub fn limits(&self, table: &str) -> Result<Vec<Prepared>, AdminError> {
        let limits = Market::limits_within(&self.definitions()?, table)?;
        Ok(limits.into_iter().map(|(text, limit)| Prepared::new(text, &limit)).collect())
    }
}
