//! The private channels of an account: balances, open orders and fills.
//!
//! The thread that follows the log only queues copies of the changed orders and fills, and a marker
//! for the balances. The task of each WebSocket reads the balances, and encodes the messages.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use rialto_broker::ledger::{Change, Fill};
use rialto_protocol::types::{AccountId, OrderRef};
use rialto_runtime::sync::lock;
use serde::Serialize;
use serde_json::Number;

use super::{Continuity, EVENTS_PER_MESSAGE, Message, Outbox, Topic, Wakeups, lost};
use crate::market::State;
use crate::views::{self, Balance, Execution, Order, Position};
use crate::wire::number::{decimal, json_number};

/// The approximate sizes of an order and of a fill in JSON.
const ORDER_BYTES: usize = 450;
const FILL_BYTES: usize = 220;
/// Maximum number of fills in a snapshot.
const SNAPSHOT_FILLS: usize = 200;

/// The subscribers of accounts. They have a lock of their own, so that they never wait for market
/// data.
#[derive(Debug, Default)]
pub(crate) struct Accounts(Mutex<HashMap<AccountId, Subscribers>>);

/// The subscribers of one account, by topic and [`Outbox::id`].
#[derive(Debug, Default)]
struct Subscribers(BTreeMap<(Topic, usize), Subscriber>);

#[derive(Debug)]
struct Subscriber {
    outbox: Arc<Outbox>,
    /// The sequence of the last event that its snapshot includes.
    snapshot_sequence: u64,
}

/// The changes that a batch of events has made to one account.
#[derive(Debug, Default)]
struct AccountChanges {
    orders: BTreeSet<OrderRef>,
    /// The indexes of the new fills.
    fills: Vec<usize>,
    /// The number of busts and corrections.
    amendments: usize,
}

impl Accounts {
    /// Subscribes the outbox to a private topic. Returns the snapshot, which must be sent before
    /// the updates.
    pub(crate) fn subscribe(
        &self,
        topic: Topic,
        continuity: Continuity,
        outbox: &Arc<Outbox>,
        state: &State,
    ) -> AccountMessage {
        let snapshot_sequence = state.view().sequence();
        let subscriber = Subscriber { outbox: Arc::clone(outbox), snapshot_sequence };
        let account = topic.account().expect("a private topic has an account");
        lock(&self.0).entry(account).or_default().0.insert((topic, outbox.id()), subscriber);
        outbox.resume(topic);
        AccountMessage::snapshot(topic, continuity, state)
    }

    pub(super) fn unsubscribe(&self, topic: Topic, outbox: &Arc<Outbox>) {
        let Some(account) = topic.account() else { return };
        if let Entry::Occupied(mut subscribers) = lock(&self.0).entry(account) {
            subscribers.get_mut().0.remove(&(topic, outbox.id()));
            if subscribers.get().0.is_empty() {
                subscribers.remove();
            }
        }
    }

    /// Queues the changes of a batch of events for their subscribers.
    pub(crate) fn publish(&self, changes: &[Change], state: &State) {
        let by_account = lock(&self.0);
        let mut wakeups = Wakeups::new();
        let is_new_day = changes.contains(&Change::Day);
        if is_new_day {
            // A snapshot has only the last fills, so it may lack some of the batch.
            let has_traded = changes.iter().any(|change| matches!(change, Change::Fill { .. }));
            let continuity =
                if has_traded { Continuity::UpdatesLost } else { Continuity::Complete };
            for (&account, subscribers) in &*by_account {
                subscribers.push(account, state, &mut wakeups, |topic| match topic {
                    Topic::Account(_) => vec![Message::AccountSnapshot],
                    _ => vec![AccountMessage::snapshot(topic, continuity, state).into()],
                });
            }
        }
        let mut grouped = BTreeMap::<AccountId, AccountChanges>::new();
        for &change in changes {
            if let Some(account) = change.account()
                && by_account.contains_key(&account)
                && (!is_new_day || is_missing_from_snapshot(change, state))
            {
                grouped.entry(account).or_default().add(change);
            }
        }
        for (account, changes) in grouped {
            by_account[&account]
                .push(account, state, &mut wakeups, |topic| changes.messages(topic, state));
        }
        drop(by_account);
        wakeups.wake();
    }
}

/// A new day's snapshots lack the orders that have ended, and the trades of earlier sessions.
fn is_missing_from_snapshot(change: Change, state: &State) -> bool {
    match change {
        Change::Order { order, .. } => {
            state.ledger.order(order).is_some_and(|order| !order.is_open())
        }
        Change::Amended { .. } => true,
        Change::Balances { .. } | Change::Fill { .. } | Change::Day => false,
    }
}

impl Subscribers {
    /// Queues the `messages` of each topic of the account. They are made only if they are needed.
    fn push(
        &self,
        account: AccountId,
        state: &State,
        wakeups: &mut Wakeups,
        messages: impl Fn(Topic) -> Vec<Message>,
    ) {
        let sequence = state.view().sequence();
        for topic in [Topic::Account(account), Topic::Orders(account), Topic::Fills(account)] {
            if self.outboxes(topic, sequence).next().is_none() {
                continue;
            }
            for message in messages(topic) {
                wakeups.push(self.outboxes(topic, sequence), topic, &message);
            }
        }
    }

    /// The subscribers of a topic whose snapshot does not include the event `sequence`. A client
    /// can subscribe after a batch is applied and before it is published.
    fn outboxes(&self, topic: Topic, sequence: u64) -> impl Iterator<Item = &Arc<Outbox>> {
        let of_topic = self.0.range((topic, 0)..=(topic, usize::MAX)).map(|(_, own)| own);
        of_topic.filter(move |own| own.snapshot_sequence < sequence).map(|own| &own.outbox)
    }
}

impl AccountChanges {
    fn add(&mut self, change: Change) {
        match change {
            Change::Order { order, .. } => {
                self.orders.insert(order);
            }
            Change::Fill { index, .. } => self.fills.push(index),
            Change::Amended { .. } => self.amendments += 1,
            Change::Balances { .. } | Change::Day => {}
        }
    }

    /// The messages that report these changes on a topic of their account.
    fn messages(&self, topic: Topic, state: &State) -> Vec<Message> {
        match topic {
            Topic::Orders(_) => self.order_messages(topic, state),
            Topic::Fills(account) => self.fill_messages(account, state),
            // Every kind of change can affect the balances or their holds.
            _ => vec![Message::AccountChange],
        }
    }

    fn order_messages(&self, topic: Topic, state: &State) -> Vec<Message> {
        let orders = self.orders.iter().filter_map(|order| state.ledger.order(*order));
        let orders: Vec<_> = orders.collect();
        let mut messages = Vec::new();
        for part in orders.chunks(EVENTS_PER_MESSAGE) {
            let rows = rows(part, |order| views::order(state, order));
            messages.push(AccountMessage::change(topic, Body::Orders(rows)).into());
        }
        messages
    }

    fn fill_messages(&self, number: AccountId, state: &State) -> Vec<Message> {
        let topic = Topic::Fills(number);
        let Some(account) = state.ledger.account(number) else { return Vec::new() };
        let mut messages = Vec::new();
        for part in self.fills.chunks(EVENTS_PER_MESSAGE) {
            let rows = rows(part, |index| views::execution(state, account.fills.get(*index)?));
            messages.push(AccountMessage::change(topic, Body::Fills(rows)).into());
        }
        // A bust or a correction is reported as a new snapshot that also lists the amended fills.
        if self.amendments > 0 {
            let amended = executions(state, state.ledger.last_amended(number, self.amendments));
            let snapshot = AccountMessage::snapshot(topic, Continuity::Complete, state);
            messages.push(AccountMessage { amended: Some(amended), ..snapshot }.into());
        }
        messages
    }
}

/// A message of a private channel.
#[derive(Debug, Serialize)]
pub(crate) struct AccountMessage {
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

impl From<AccountMessage> for Message {
    fn from(rows: AccountMessage) -> Self {
        Self::Rows(Arc::new(rows))
    }
}

impl AccountMessage {
    const fn change(topic: Topic, body: Body) -> Self {
        Self { channel: topic.channel().name(), r#type: "change", body, amended: None, lost: None }
    }

    pub(crate) fn snapshot(topic: Topic, continuity: Continuity, state: &State) -> Self {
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
        let lost = match continuity {
            Continuity::Complete => None,
            Continuity::UpdatesLost => lost(topic),
        };
        Self { r#type: "snapshot", lost, ..Self::change(topic, body) }
    }

    /// The message for [`Message::AccountChange`], which has the whole account.
    pub(crate) fn account_change(topic: Topic, state: &State) -> Self {
        Self::change(topic, Self::snapshot(topic, Continuity::Complete, state).body)
    }

    pub(crate) fn encode(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }

    /// The approximate size of the encoded message.
    pub(super) const fn size(&self) -> usize {
        match &self.body {
            Body::Account(_) => 0,
            Body::Orders(rows) => rows.len() * ORDER_BYTES,
            Body::Fills(rows) => rows.len() * FILL_BYTES,
        }
    }
}

/// Converts to rows without spare capacity, because an auction queues a row or two per client.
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
