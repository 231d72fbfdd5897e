//! An operator's session on the administrative port of a running node. It turns received events
//! into short texts, which tests compare.

use rialto::agent::real_time;
use rialto::client::{ClientError, Incoming, SessionClient};
use rialto::types::command::{AccountUpdate, CommandHeader, DayEnd, DayStart, Transfer};
use rialto::types::event::Event;
use rialto::types::{
    AccountId, AccountStatus, AssetKind, Date, LINE_BYTES, Line, Nanos, RECORD_LINES_MAX, Record,
    Refusal, SessionId, Symbol,
};
use rialto_harness::{Node, SOON, Session};
use zerocopy::FromZeros as _;

/// An operator's session. Each request has a number.
pub(crate) struct Operator {
    client: Session,
    pub(crate) next_request: u64,
}

impl Operator {
    /// Logs in, and receives the messages from now on.
    pub(crate) fn login(node: &Node) -> Self {
        Self::login_at(node, 0)
    }

    /// Logs in, and receives the messages from `sequence` on.
    pub(crate) fn login_at(node: &Node, sequence: u64) -> Self {
        let (address, credentials) = (node.site.admin, node.site.credentials("OPER01"));
        let session = SessionId::BLANK;
        let client = SessionClient::login(address, credentials, session, sequence, SOON).unwrap();
        Self { client: client.into(), next_request: 1 }
    }

    /// Ends the trading day.
    pub(crate) fn ends_the_day(&mut self) {
        let header = CommandHeader::internal::<DayEnd>(Nanos::ZERO);
        let request = self.request();
        self.asks(&DayEnd { header, request, reserved: [0; 32] });
    }

    /// Starts a session of today with this generation number.
    pub(crate) fn starts_the_day(&mut self, generation: u16) {
        let header = CommandHeader::internal::<DayStart>(Nanos::ZERO);
        let (request, date) = (self.request(), today());
        self.asks(&DayStart {
            header,
            request,
            midnight: date.midnight(),
            date: date.number(),
            session: date.session(generation),
            ..DayStart::new_zeroed()
        });
    }

    /// Deposits cash in 1/10,000 USD, or withdraws it if the amount is negative.
    pub(crate) fn transfers(&mut self, account: u32, amount: i64, reference: u64) {
        let header = CommandHeader::internal::<Transfer>(Nanos::ZERO);
        let request = self.request();
        self.asks(&Transfer {
            header,
            request,
            reference,
            amount,
            asset: Symbol::new("USD").unwrap(),
            account: AccountId(account),
            asset_kind: AssetKind::Cash.byte(),
            reserved: [0; 3],
        });
    }

    /// Changes the status of an account.
    pub(crate) fn updates(&mut self, account: u32, status: AccountStatus) {
        let header = CommandHeader::internal::<AccountUpdate>(Nanos::ZERO);
        let request = self.request();
        self.asks(&AccountUpdate {
            header,
            request,
            account: AccountId(account),
            status: status.byte(),
            short_allowed: 0,
            reserved: [0; 26],
        });
    }

    fn request(&mut self) -> u64 {
        self.next_request += 1;
        self.next_request - 1
    }

    fn asks<R: Record>(&mut self, command: &R) {
        self.client.send(Line::bytes(command.lines())).unwrap();
    }

    /// The next message as text.
    pub(crate) fn hears(&mut self) -> String {
        match self.client.receive(SOON) {
            Ok(Some(Incoming::Message { message, .. })) => {
                let mut lines = [Line::ZERO; RECORD_LINES_MAX];
                Line::bytes_mut(&mut lines)[..message.len()].copy_from_slice(message);
                said(&Event::parse(&lines[..message.len() / LINE_BYTES]).unwrap())
            }
            Ok(Some(Incoming::EndOfSession)) => "end of session".to_owned(),
            Err(ClientError::Closed) => "closed".to_owned(),
            other => panic!("{other:?}"),
        }
    }

    /// Receives exactly these events next.
    #[track_caller]
    pub(crate) fn must_hear(&mut self, expected: &[&str]) {
        let heard: Vec<_> = expected.iter().map(|_| self.hears()).collect();
        assert_eq!(heard, expected);
    }
}

/// The date of a trading day that a node would start now.
pub(crate) fn today() -> Date {
    Date::of(real_time())
}

/// An event for operators as text.
pub(crate) fn said(event: &Event<'_>) -> String {
    match event {
        Event::DayStarted(day) => format!("{}: day started {}", day.request, day.session),
        Event::DayEnded(day) => format!("{}: day ended", day.request),
        Event::BalanceChanged(balance) => {
            let (account, total, change) = (balance.account, balance.balance, balance.change);
            format!("{}: account {account} {change:+} is {total}", balance.request)
        }
        Event::AccountDefined(account) => {
            let status = AccountStatus::from_byte(account.status).unwrap();
            format!("{}: account {} {status:?}", account.request, account.account)
        }
        Event::Refused(refused) => {
            format!(
                "{}: refused {:?}",
                refused.request,
                Refusal::from_byte(refused.reason).unwrap()
            )
        }
        other => panic!("operators do not receive {other:?}"),
    }
}
