//! A server that accepts a checkpoint with an extreme number must get through the day, and answer.

use std::sync::Arc;
use std::time::Instant;

use rialto_broker::breaks::break_end;
use rialto_broker::ledger::Selection;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::lags::Lags;
use rialto_engine::tests::forging::{Logs, no_number_causes_a_panic, scratch};
use rialto_event_store::freshness::Freshness;
use rialto_market_data::views::{Resolution, ViewError};
use rialto_protocol::types::{AccountId, MatchNumber, Nanos, PortName, Symbol};

use super::books::{BookFollower, Books, checkpoint_in};
use super::fair_shares::{Claim, FairShares};
use super::{MarketSettings, State};
use crate::views;
use crate::wire::number::Scale;

fn freshness() -> Arc<Freshness> {
    Lags::default().reader("api")
}

fn show_market(books: &Books) {
    for instrument in books.view().instruments() {
        let id = instrument.id();
        views::ticker_of(books, instrument);
        views::name(books, instrument);
        break_end(books.view(), [instrument]);
        let _limits = instrument.defined.event.day_prices();
        let _end = instrument.indication.map(|told| told.event.end());
        let _collar = books.view().collar(instrument);
        for trade in books.tape.after(id, MatchNumber::NONE).chain(books.tape.amendments(id)) {
            views::trade(trade, id, Scale::of(instrument));
        }
        for resolution in [Resolution::Second, Resolution::Hour, Resolution::Day] {
            let _may_fail = books.candles(id, resolution, Nanos::ZERO..Nanos::MAX, (9, true));
        }
    }
}

fn show_accounts(state: &State) {
    for account in [AccountId(1), AccountId(5)] {
        views::balances(state, account);
        views::positions(state, account);
        let all = Selection::all(account);
        for order in state.ledger.select_orders(&all) {
            views::order(state, &order);
        }
        let fills = state.ledger.select_fills(&all);
        for fill in fills.iter().chain(state.ledger.last_amended(account, usize::MAX)) {
            views::execution(state, fill);
        }
        let symbol = Symbol::new("ACME").unwrap();
        let claim = Claim { account, symbol, open_orders: Some(1), has_client_id: true };
        drop(FairShares::new().claim(&state.limits, claim, Instant::now(), || false));
    }
}

#[test]
fn no_number_in_a_checkpoint_of_the_books_causes_a_panic() {
    let logs = Logs::of_scenario();
    let directory = scratch();
    let replay = |logs: &Logs| BookFollower::replay(&logs.events(), directory.path(), freshness());
    let (follower, _) = replay(&logs[0]).unwrap();
    follower.read().save().unwrap();
    drop(follower);
    no_number_causes_a_panic(&checkpoint_in(directory.path()), &logs, |logs| {
        let Ok((follower, None)) = replay(logs) else { return false };
        show_market(&follower.read());
        true
    });
}

#[test]
fn no_number_in_a_checkpoint_of_the_accounts_causes_a_panic() {
    let logs = Logs::of_scenario();
    let directory = scratch();
    let settings = MarketSettings {
        plane: ControlPlane::of_logs(logs[0].directory()),
        lags: Lags::default(),
        directory: directory.path().to_owned(),
        port: PortName::new("A1"),
        tracks_accounts: true,
        shares_port: true,
    };
    let replay = |logs: &Logs| -> Result<State, ViewError> {
        let settings = MarketSettings { lags: Lags::default(), ..settings.clone() };
        State::replay(&settings, logs.events(), &freshness())
    };
    replay(&logs[0]).unwrap().save().unwrap();
    let file = settings.checkpoint();
    no_number_causes_a_panic(&file, &logs, |logs| {
        let Ok(state) = replay(logs) else { return false };
        // A checkpoint that is not used is removed.
        let is_resumed = file.path().exists();
        if is_resumed {
            show_accounts(&state);
        }
        is_resumed
    });
}
