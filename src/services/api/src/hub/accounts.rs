//! The private channels of an account: balances, open orders and fills.
//!
//! The log's reader only copies orders and fills, and marks the account. Each stream encodes them.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use rialto_broker::ledger::{Change, Fill};
use rialto_protocol::types::{AccountId, OrderRef};
use rialto_runtime::sync::lock;
use serde::Serialize;
use serde_json::Number;

use super::{EVENTS_PER_MESSAGE, Idle, Message, Outbox, Topic, lost};
use crate::market::State;
use crate::views::{self, Balance, Execution, Order, Position};
use crate::wire::number::{decimal, json_number};

/// About the bytes of an order, and of a fill, in JSON.
const ROW_BYTES: (usize, usize) = (450, 220);
/// Maximum number of fills in a snapshot.
const SNAPSHOT_FILLS: usize = 200;

/// The changes that a batch of events made to one account.
#[derive(Debug, Default)]
struct News {
    orders: BTreeSet<OrderRef>,
    /// Indices of the new fills.
    fills: Vec<usize>,
    /// The number of busts and corrections.
    amendments: usize,
}

/// Groups changes by account, for the accounts that are `wanted`.
fn news(changes: &[Change], wanted: impl Fn(AccountId) -> bool) -> BTreeMap<AccountId, News> {
    let mut all = BTreeMap::<_, News>::new();
    for change in changes {
        let (Change::Balances(account)
        | Change::Order(account, _)
        | Change::Fill(account, _)
        | Change::Amended(account)) = *change
        else {
            continue;
        };
        if !wanted(account) {
            continue;
        }
        let news = all.entry(account).or_default();
        match *change {
            Change::Order(_, order) => drop(news.orders.insert(order)),
            Change::Fill(_, index) => news.fills.push(index),
            Change::Amended(_) => news.amendments += 1,
            Change::Balances(_) | Change::Day => {}
        }
    }
    all
}

/// Each with the last event in its snapshot, by topic and [`Outbox::id`].
type Subscribers = BTreeMap<(Topic, usize), (Arc<Outbox>, u64)>;

/// The subscribers of accounts. Their lock is apart, so that they never wait for market data.
#[derive(Debug, Default)]
pub(crate) struct Accounts(Mutex<HashMap<AccountId, Subscribers>>);

impl Accounts {
    /// As [`Hub::subscribe`](super::Hub::subscribe).
    pub(crate) fn subscribe(
        &self,
        topic: Topic,
        is_lost: bool,
        outbox: &Arc<Outbox>,
        state: &State,
    ) -> Private {
        let subscriber = (Arc::clone(outbox), state.view().sequence());
        let number = topic.account().unwrap_or_default();
        lock(&self.0).entry(number).or_default().insert((topic, outbox.id()), subscriber);
        outbox.resume(topic);
        Private::snapshot(topic, is_lost, state)
    }

    pub(super) fn unsubscribe(&self, topic: Topic, outbox: &Arc<Outbox>) {
        let Some(number) = topic.account() else { return };
        if let Entry::Occupied(mut subscribers) = lock(&self.0).entry(number) {
            subscribers.get_mut().remove(&(topic, outbox.id()));
            if subscribers.get().is_empty() {
                subscribers.remove();
            }
        }
    }

    /// Queues changes for their subscribers.
    pub(crate) fn publish(&self, all: &[Change], state: &State) {
        let (by_account, mut idle) = (lock(&self.0), Idle::new());
        let mut publish = |number, messages: &dyn Fn(Topic) -> Vec<Message>| {
            let subscribers: &Subscribers = &by_account[&number];
            for topic in [Topic::Account(number), Topic::Orders(number), Topic::Fills(number)] {
                let own = subscribers.range((topic, 0)..=(topic, usize::MAX)).map(|(_, it)| it);
                let own = own.filter(|(_, since)| *since < state.view().sequence()).map(|it| &it.0);
                for message in own.clone().next().map(|_| messages(topic)).unwrap_or_default() {
                    idle.push(own.clone(), topic, &message);
                }
            }
        };
        let amendments: Vec<_>;
        let mut changes = all;
        if changes.contains(&Change::Day) {
            // A snapshot has only the last fills.
            let has_traded = changes.iter().any(|change| matches!(change, Change::Fill(..)));
            let snapshot = |topic| match topic {
                Topic::Account(_) => vec![Message::Account { is_snapshot: true }],
                _ => vec![Private::snapshot(topic, has_traded, state).into()],
            };
            by_account.keys().for_each(|number| publish(*number, &snapshot));
            // The snapshots lack the trades of earlier sessions, and the orders that have ended.
            let is_lacking = |change: &&Change| match change {
                Change::Order(_, order) => {
                    state.ledger.order(*order).is_some_and(|it| it.end.is_some())
                }
                _ => matches!(change, Change::Amended(_)),
            };
            amendments = changes.iter().filter(is_lacking).copied().collect();
            changes = &amendments;
        }
        for (number, news) in news(changes, |number| by_account.contains_key(&number)) {
            publish(number, &|topic| updates(topic, &news, state));
        }
        drop(by_account);
        idle.wake();
    }
}

/// A message of a private channel.
#[derive(Debug, Serialize)]
pub(crate) struct Private {
    channel: &'static str,
    r#type: &'static str,
    #[serde(flatten)]
    body: Body,
    #[serde(skip_serializing_if = "Option::is_none")]
    amended: Option<Vec<Execution>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lost: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
enum Body {
    Account(Option<Box<Account>>),
    Orders(Vec<Order>),
    Fills(Vec<Execution>),
}

/// An account with its balances and positions as in REST. `cash`, which is that of the market's
/// first currency, and `shares` repeat a part of them as numbers.
#[derive(Debug, Serialize)]
struct Account {
    number: u32,
    status: &'static str,
    cash: Number,
    shares: BTreeMap<String, i64>,
    balances: Vec<Balance>,
    positions: Vec<Position>,
}

impl From<Private> for Message {
    fn from(rows: Private) -> Self {
        Self::Rows(Arc::new(rows))
    }
}

impl Private {
    const fn change(topic: Topic, body: Body) -> Self {
        Self { channel: topic.channel().name(), r#type: "change", body, amended: None, lost: None }
    }

    fn snapshot(topic: Topic, is_lost: bool, state: &State) -> Self {
        let body = match topic {
            Topic::Orders(number) => {
                let open = state.ledger.open_orders(number);
                Body::Orders(open.filter_map(|order| views::order(state, order)).collect())
            }
            Topic::Fills(number) => {
                let last = state.ledger.last_fills(number, SNAPSHOT_FILLS);
                Body::Fills(executions(state, last.iter().filter(|fill| !fill.is_busted)))
            }
            _ => Body::Account(topic.account().and_then(|number| account(state, number))),
        };
        let lost = is_lost.then(|| lost(topic)).flatten();
        Self { r#type: "snapshot", lost, ..Self::change(topic, body) }
    }

    /// The message for [`Message::Account`].
    pub(crate) fn account(topic: Topic, is_snapshot: bool, state: &State) -> Self {
        let snapshot = Self::snapshot(topic, false, state);
        if is_snapshot { snapshot } else { Self::change(topic, snapshot.body) }
    }

    pub(crate) fn encode(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }

    pub(super) const fn size(&self) -> usize {
        match &self.body {
            Body::Account(_) => 0,
            Body::Orders(rows) => rows.len() * ROW_BYTES.0,
            Body::Fills(rows) => rows.len() * ROW_BYTES.1,
        }
    }
}

/// The messages that report `news` on a topic of their account.
fn updates(topic: Topic, news: &News, state: &State) -> Vec<Message> {
    let change = |body| Private::change(topic, body).into();
    match topic {
        Topic::Orders(_) => {
            let orders: Vec<_> =
                news.orders.iter().filter_map(|it| state.ledger.order(*it)).collect();
            let parts = orders.chunks(EVENTS_PER_MESSAGE);
            let parts = parts.map(|part| rows(part, |order| views::order(state, order)));
            parts.map(Body::Orders).map(change).collect()
        }
        Topic::Fills(number) => {
            let Some(account) = state.ledger.account(number) else { return Vec::new() };
            let row = |index: &usize| views::execution(state, account.fills.get(*index)?);
            let parts = news.fills.chunks(EVENTS_PER_MESSAGE).map(|part| rows(part, row));
            let amended = (news.amendments > 0).then(|| {
                let fills = state.ledger.last_amended(number, news.amendments);
                let amended = Some(executions(state, fills));
                Private { amended, ..Private::snapshot(topic, false, state) }.into()
            });
            parts.map(Body::Fills).map(change).chain(amended).collect()
        }
        // Every kind of news can change what is held for open orders.
        _ => vec![Message::Account { is_snapshot: false }],
    }
}

/// Without spare capacity: an auction queues a row or two for everybody.
fn rows<T, R>(part: &[T], row: impl Fn(&T) -> Option<R>) -> Vec<R> {
    let mut rows = Vec::with_capacity(part.len());
    rows.extend(part.iter().filter_map(row));
    rows
}

fn executions<'a>(state: &State, fills: impl Iterator<Item = &'a Fill>) -> Vec<Execution> {
    fills.filter_map(|fill| views::execution(state, fill)).collect()
}

fn account(state: &State, number: AccountId) -> Option<Box<Account>> {
    let account = state.ledger.account(number)?;
    let cash = account.cash.iter().next().and_then(|(currency, amount)| {
        let decimals = state.ledger.currency(*currency)?.decimals;
        Some(json_number(&decimal((*amount).into(), decimals, 0)))
    });
    let shares = account.shares.iter().filter_map(|(instrument, shares)| {
        Some((state.view().instrument(*instrument)?.symbol().text(), *shares))
    });
    Some(Box::new(Account {
        number: number.0,
        status: views::status(account.status),
        cash: cash.unwrap_or_else(|| 0.into()),
        shares: shares.collect(),
        balances: views::balances(state, number),
        positions: views::positions(state, number),
    }))
}
