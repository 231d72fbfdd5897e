//! Sends every query to a venue with the lived-in history, and compares the answers with the fold
//! of its events: in a session after a break, in the night, and in the next session.

use std::collections::{BTreeMap, BTreeSet};

use rialto_config::venue::Program;
use rialto_event_store::Reader;
use rialto_harness::history::{self, same_rows};
use rialto_harness::oracle::{Facts, Fill, Order};
use rialto_harness::{Caller, eventually};
use rialto_market_data::views::Resolution;
use rialto_protocol::types::Price;
use rialto_protocol::types::event::InstrumentDefined;
use rialto_reports::{Location, Reports};
use rialto_text::decimal::trimmed;
use serde_json::{Value as Json, json};

use crate::site::plan;

const MILLISECOND: u64 = 1_000_000;

#[test]
fn every_query_agrees_with_the_history() {
    let venue =
        history::venue(plan(1).only(&[Program::Api, Program::Reporter]), rialto_harness::seed());
    crate::venue::await_trading(&venue, 1);
    let callers =
        [1, 3].map(|it| (it, venue.caller(&["--scope=read", &format!("--account={it}")]).unwrap()));
    let database = Location::File(venue.directory(1).join("reporter/report.db"));
    let (mut facts, mut log) =
        (Facts::default(), Reader::open(&venue.logs(1).join("events")).unwrap());
    let document: Json = include_str!("../../openapi.json").parse().unwrap();
    for command in [None, Some("day-end"), Some("day-start")] {
        command.inspect(|command| venue.operate(&[command]));
        facts.follow(&mut log);
        let (session, events) = (facts.sessions.last().unwrap(), facts.events().count() as u64);
        eventually("the reporter has all events", || {
            Reports::open(&database).and_then(|mut it| it.reached()).is_ok_and(|it| it.0 >= events)
        });
        let right = json!([
            session.started.session.text(),
            session.feed_messages,
            command == Some("day-end")
        ]);
        for (account, caller) in &callers {
            eventually("the server has all events", || {
                let status = caller.get("/v1/status").json;
                json!([status["session"], status["feedSequence"], status["ended"]]) == right
            });
            // The server asks the reporter in the background.
            let open = facts.client_orders(*account).filter(|[_, last]| last.leaves > 0);
            for [order, _] in open.filter(|[it, _]| it.replaces != 0) {
                eventually("the server knows the order's predecessor", || {
                    !caller.get(&format!("/v1/order/{}", order.number)).json["replaces"].is_null()
                });
            }
            let paths = document["paths"].as_object().unwrap().iter();
            for (path, _) in paths.filter(|(_, methods)| methods["get"].is_object()) {
                eprintln!("{path} for account {account} after {command:?}");
                Query { path, caller, account: *account, facts: &facts }.agrees();
            }
        }
    }
}

struct Query<'a> {
    path: &'a str,
    caller: &'a Caller,
    account: u32,
    facts: &'a Facts,
}

/// Removes the zeroes at the end of all decimal fractions.
fn trim(value: &mut Json) {
    match value {
        Json::String(text) if text.contains('.') => {
            text.truncate(text.trim_end_matches('0').trim_end_matches('.').len());
        }
        Json::Array(values) => values.iter_mut().for_each(trim),
        Json::Object(values) => values.values_mut().for_each(trim),
        _ => {}
    }
}

fn decimals(asset: &str) -> u8 {
    if asset == "USD" { 6 } else { 0 }
}

impl Query<'_> {
    fn agrees(&self) {
        match self.path {
            "/v1/orders" => self.orders(),
            "/v1/order/{id}" => self.single_orders(),
            "/v1/execution" => self.executions(),
            "/v1/account" => self.balances(),
            "/v1/account/holdings" => self.holdings(),
            "/v1/account/statement" => self.statements(),
            "/v1/account/fees" => {
                assert_eq!(
                    self.get("symbol=CALM"),
                    json!({ "maker": "0.0001", "taker": "0.0005" })
                );
                assert_eq!(
                    self.get("symbol=SPOT"),
                    json!({ "maker": "-0.0002", "taker": "0.0003" })
                );
            }
            "/v1/account/entitlements" => self.entitlements(),
            "/v1/account/protection" => {
                assert_eq!(self.get("symbol=CALM"), json!({ "basisPoints": 1_000 }));
            }
            // The others do not depend on the account.
            _ if self.account != 1 => {}
            "/v1/marketdata/trades" => self.trades(),
            "/v1/marketdata/candles" => self.candles(),
            "/v1/marketdata/orderBook/L2" => self.books(),
            "/v1/marketdata/tickers" => self.tickers(&self.rows("", "tickers")),
            "/v1/marketdata/ticker" => {
                let tickers =
                    self.listed().map(|(symbol, _)| self.get(&format!("symbol={symbol}")));
                self.tickers(&tickers.collect::<Vec<_>>());
            }
            "/v1/products" => {
                let right = [
                    json!(["BOLT", 2, "BOLT", null, "DIVIDEND"]),
                    json!(["CALM", 4, "Calm Waters Incorporated", null, null]),
                    json!(["DOTS", 1, "DOTS", "XX0000000010", "DIVIDEND"]),
                    json!(["SPOT", 3, "SPOT", null, null]),
                ];
                let columns = "symbol instrumentId displaySymbol isin corporateActions/0/type";
                same_rows(&self.rows("", "products"), columns, right);
            }
            "/v1/status" => {
                assert_eq!(
                    self.get("")["date"],
                    self.facts.sessions[self.today()].date.to_string()
                );
            }
            // These tell nothing of the market's past.
            "/leader" | "/v1/time" | "/v1/application" | "/v1/application/{id}" => {}
            path => panic!("compare {path} with the history here"),
        }
    }

    fn get(&self, query: &str) -> Json {
        let mut answer = self.caller.get(format!("{}?{query}", self.path).trim_end_matches('?'));
        assert_eq!(answer.status, 200, "{query}: {}", answer.json);
        trim(&mut answer.json);
        answer.json
    }

    /// The rows of all pages.
    fn rows(&self, query: &str, key: &str) -> Vec<Json> {
        let (mut rows, mut page) = (Vec::new(), self.get(query));
        loop {
            rows.append(page[key].as_array_mut().unwrap());
            page = match (page["next"].as_str(), page["nextCursor"].as_str()) {
                (Some(next), _) => self.get(&format!("{query}&after={next}")),
                (_, Some(next)) => self.get(&format!("{query}&cursor={next}")),
                _ => return rows,
            };
        }
    }

    fn entitlements(&self) {
        let own = self.facts.movements.iter().rev().filter(|it| it.account == self.account);
        let own = own.filter(|it| ["dividend", "fraction", "split"].contains(&it.kind));
        let (right, found): (Vec<_>, _) = (own.collect(), self.rows("", "entitlements"));
        assert_eq!(found.len(), right.len());
        for (row, it) in found.iter().zip(right) {
            let decimals = decimals(row["currency"].as_str().unwrap_or_default());
            let amount = trimmed(it.amount.into(), decimals, 0);
            assert_eq!(json!([row["kind"], row["amount"]]), json!([it.kind, amount]));
        }
    }

    fn today(&self) -> usize {
        self.facts.sessions.len() - 1
    }

    fn instruments(&self) -> &BTreeMap<u16, InstrumentDefined> {
        &self.facts.sessions[self.today()].instruments
    }

    /// The instruments that are not retired, by symbol.
    fn listed(&self) -> impl Iterator<Item = (String, u16)> {
        let listed = self.instruments().iter().filter(|(_, it)| !it.is_retired());
        listed.map(|(id, it)| (it.symbol.text(), *id)).collect::<BTreeSet<_>>().into_iter()
    }

    fn price(&self, instrument: u16, price: u64) -> String {
        trimmed(price.into(), self.instruments()[&instrument].price_decimals, 0)
    }

    #[track_caller]
    fn same_orders(&self, found: &[Json], is_wanted: impl Fn(&Order) -> bool) {
        let row = |[it, last]: [&Order; 2]| {
            let (executed, value) = self.facts.executed(self.facts.chain(last));
            let decimals = self.instruments()[&it.instrument].price_decimals + 4;
            let average =
                (value * 10_000).checked_div(executed).map(|it| trimmed(it.into(), decimals, 0));
            let status = match *last.steps.last().unwrap() {
                (.., "executed", 0) => "FILLED",
                (.., "replaced", 0) => "REPLACED",
                (.., 0) if b"TEC".contains(&last.reason) => "EXPIRED",
                (.., 0) => "CANCELED",
                _ if executed > 0 => "PARTIALLY_FILLED",
                _ => "NEW",
            };
            let limit = if it.conditions.stop().is_some() { it.price } else { last.price };
            let price = (limit != Price::MARKET.0).then(|| self.price(it.instrument, limit));
            let stop = it.conditions.stop().map(|stop| self.price(it.instrument, stop.0));
            let triggered = stop.is_some().then_some(!last.waits);
            let replaces = self.facts.orders.get(&it.replaces).map(|it| it.first);
            let successor = last.successor;
            json!([
                it.number,
                it.id,
                it.time / MILLISECOND,
                it.instrument,
                price,
                stop,
                triggered,
                executed,
                average,
                last.leaves,
                status,
                replaces,
                successor
            ])
        };
        let columns = "orderId clientOrderId time instrumentId price stopPrice triggered \
                       executedQuantity averagePrice remainingQuantity status replaces replacedBy";
        let right = self.facts.client_orders(self.account).filter(|[_, last]| is_wanted(last));
        same_rows(found, columns, right.map(row));
    }

    fn orders(&self) {
        self.same_orders(&self.rows("startTime=0", "orders"), |_| true);
        self.same_orders(&self.rows("startTime=0&symbol=CALM", "orders"), |it| it.symbol == "CALM");
        self.same_orders(&self.rows("open=true", "orders"), |it| it.leaves > 0);
        self.same_orders(&self.rows("limit=20", "orders"), |it| it.day == self.today());
    }

    /// The orders that were triggered or carried, and have traded.
    fn is_eventful(&self, last: &Order) -> bool {
        last.first != last.number && self.facts.chain(last).any(|it| !it.fills.is_empty())
    }

    fn single_orders(&self) {
        let orders =
            self.facts.client_orders(self.account).filter(|[_, last]| self.is_eventful(last));
        let found = orders
            .map(|[it, _]| Query { path: &format!("/v1/order/{}", it.number), ..*self }.get(""));
        self.same_orders(&found.collect::<Vec<_>>(), |it| self.is_eventful(it));
    }

    fn executions(&self) {
        let first = |it: &Fill| self.facts.orders[&it.made.order.0].first;
        let row = |it: &Fill| {
            let fee =
                trimmed(it.fee.into(), decimals(&self.facts.name((it.made.currency.0, 0), 0)), 0);
            let price = self.price(it.instrument, it.price);
            json!([it.trade, first(it), it.symbol, it.quantity, price, fee, !it.stands()])
        };
        let columns = "executionId orderId symbol quantity price fee busted";
        let own = || self.facts.fills.iter().filter(|it| it.account == self.account);
        same_rows(&self.rows("startTime=0&limit=100", "executions"), columns, own().map(row));
        for order in own().filter(|it| it.symbol == "CALM").map(first).collect::<BTreeSet<_>>() {
            let found = self.rows(&format!("orderId={order}"), "executions");
            same_rows(&found, columns, own().filter(|it| first(it) == order).map(row));
        }
    }

    /// The account's positions, by instrument and symbol.
    fn positions(&self) -> impl Iterator<Item = (u16, String, i64)> {
        let balances = self.facts.balances(self.today());
        self.instruments().iter().filter_map(move |(&id, it)| {
            let shares = balances.get(&(self.account, it.symbol.text()))?[4];
            (shares != 0).then(|| (id, it.symbol.text(), shares))
        })
    }

    fn balances(&self) {
        let balances = self.facts.balances(self.today());
        let cash = |code: &str| {
            json!([
                code,
                trimmed(balances[&(self.account, code.into())][4].into(), decimals(code), 0)
            ])
        };
        same_rows(&self.rows("", "balances"), "currency amount", ["USD", "KRW"].map(cash));
        let right = self.positions().map(|(id, symbol, shares)| {
            let sales =
                self.facts.orders.values().filter(|it| {
                    (it.account, it.instrument) == (self.account, id) && it.side != 'B'
                });
            json!([symbol, shares, sales.map(|it| it.leaves).sum::<u32>()])
        });
        same_rows(&self.rows("", "positions"), "symbol quantity held", right);
    }

    /// Account 3 has traded for all its shares, so all have a cost.
    fn holdings(&self) {
        let columns = if self.account == 3 { "symbol costQuantity" } else { "symbol quantity" };
        same_rows(
            &self.rows("", "holdings"),
            columns,
            self.positions().map(|it| json!([it.1, it.2])),
        );
    }

    fn statements(&self) {
        let mut found = BTreeMap::<_, i64>::new();
        for date in
            self.facts.sessions.iter().map(|it| it.date.to_string()).collect::<BTreeSet<_>>()
        {
            for row in self.rows(&format!("date={date}"), "movements") {
                let [asset, kind, balance, amount] =
                    ["asset", "kind", "balance", "amount"].map(|it| row[it].as_str().unwrap());
                let amount = if matches!(kind, "opening" | "closing") { balance } else { amount };
                let ((whole, part), width) =
                    (amount.split_once('.').unwrap_or((amount, "")), decimals(asset).into());
                let units: i64 = format!("{whole}{part:0<width$}").parse().unwrap();
                *found.entry([&date, asset, kind].map(str::to_owned)).or_default() += units;
            }
        }
        found.retain(|_, sum| *sum != 0);
        assert_eq!(found, self.facts.statement(self.account));
    }

    fn trades(&self) {
        for (symbol, id) in self.listed() {
            let right = self.facts.trades().filter(|[it, _]| it.instrument == id).map(|[it, _]| {
                let amended = (!it.amended.is_empty()).then(|| it.amended.to_uppercase());
                json!([
                    it.trade,
                    it.time / MILLISECOND,
                    self.price(id, it.price),
                    it.quantity,
                    amended
                ])
            });
            let found = self.get(&format!("symbol={symbol}&startTime=0&limit=1000"));
            same_rows(found.as_array().unwrap(), "id time price quantity amended", right);
        }
    }

    fn candles(&self) {
        for (symbol, id) in self.listed() {
            for resolution in Resolution::ALL {
                let right = self.facts.candles(id, resolution.span().map(|it| it.0));
                let right = right.iter().map(|(time, it)| {
                    let [open, high, low, close, ..] = it.map(|price| self.price(id, price));
                    json!([time / MILLISECOND, open, high, low, close, it[4]])
                });
                let found =
                    self.rows(&format!("symbol={symbol}&resolution={resolution}"), "candles");
                same_rows(&found, "0 1 2 3 4 5", right);
            }
        }
    }

    fn books(&self) {
        for (symbol, id) in self.listed() {
            for side in ["bids", "asks"] {
                let right = self.facts.levels(id, side == "bids");
                let right = right.iter().map(|it| json!([self.price(id, it.0), it.1]));
                same_rows(&self.rows(&format!("symbol={symbol}&depth=500"), side), "0 1", right);
            }
        }
    }

    fn tickers(&self, found: &[Json]) {
        let right = self.listed().map(|(symbol, id)| {
            let midnight = self.facts.sessions[self.today()].started.midnight.0;
            let day = self.facts.candles(id, None).remove(&midnight).unwrap_or_default();
            let [open, high, low, last, ..] = day.map(|it| (it != 0).then(|| self.price(id, it)));
            let bid = self.facts.levels(id, true).first().map(|it| it.1);
            json!([symbol, open, high, low, last, day[4], day[5], bid])
        });
        same_rows(found, "symbol open high low last volume trades bid/1", right);
    }
}
