//! Runs every report on the lived-in history, and compares it with the fold of the events.

use std::collections::{BTreeMap, BTreeSet};

use rialto::types::event::Event;
use rialto_harness::history::{Exchange, live, new_exchange, same_rows};
use rialto_harness::oracle::{Facts, Fill, Order, candles};
use rialto_harness::postgresql::Server;
use rialto_harness::{Scratch, prints};
use rialto_reports::{Keeper, Location, Reports};
use serde_json::{Value as Json, json};

use crate::answers::balances;
use crate::databases::{InFile as _, OnServer as _};
use crate::process::{address, program};
use crate::{catch_up, past, reconciled, regulators, rows};

const ALL_DATES: &str = "--from 2026-01-01";
const MINUTE: u64 = 60_000_000_000;

#[test]
fn every_report_of_a_file_agrees_with_the_history() {
    every_report_agrees(&Scratch::in_memory().sqlite());
}

#[test]
fn every_report_of_a_server_agrees_with_the_history() {
    every_report_agrees(&Server::start().database("lived_in"));
}

fn every_report_agrees(database: &Location) {
    let (scratch, mut exchange) = new_exchange();
    // A new reporter resumes in each session and in each night.
    let store = |exchange: &mut Exchange| {
        catch_up(&scratch, database);
        Keeper::open(database).unwrap().close_days().unwrap();
        // After a rename in the night, a position has the symbol of its last day.
        let is_open = exchange.facts().day < exchange.facts().sessions.len();
        let [found, right] = [balances(database), exchange.balances()].map(|all| {
            let all = all
                .into_iter()
                .map(|((account, name), sum)| (account, is_open.then_some(name), sum));
            all.collect::<BTreeSet<_>>()
        });
        assert_eq!(found, right);
    };
    live(&mut exchange, rialto_harness::seed(), store);
    exchange.end_day();
    store(&mut exchange);
    let (facts, help) = (exchange.facts(), prints(program().arg("--help")));
    let commands =
        help.split_once("Commands:\n").unwrap().1.lines().take_while(|it| !it.is_empty());
    let commands = commands.filter_map(|line| line[2..].split(' ').next());
    let commands: Vec<_> = commands.filter(|it| !it.is_empty()).collect();
    assert!(commands.contains(&"regulators"), "{help}");
    for command in commands {
        eprintln!("rialto report {command}");
        let report = Report { command, database, facts };
        match command {
            "orders" => report.orders(),
            "order" => report.order(),
            "executions" => report.executions(),
            "counterparties" => report.counterparties(),
            "best-execution" => report.best_execution(),
            "trades" => report.trades(),
            "candles" => report.candles(),
            "rejects" => report.rejects(),
            "audit" => report.audit(),
            "cash" | "positions" | "fees" => report.balances(),
            "statement" => report.statements(),
            "tax" => report.tax(&format!("--logs={}", scratch.logs().display())),
            "self-trades" => report.self_trades(),
            "order-ratios" => report.order_ratios(),
            "price-moves" => report.price_moves(),
            "closes" => report.closes(),
            "regulators" => regulators::every_date_agrees(&scratch, database, facts),
            "reconcile" => {
                let done = reconciled(&scratch, database);
                assert!(done.days == facts.day as u64 && done.rows > 2_000 && done.balances > 20);
            }
            // These report nothing of the past.
            "run" | "load" | "status" | "people" | "help" => {}
            _ => panic!("compare `rialto report {command}` with the history here"),
        }
    }
    past::pages_agree(&scratch, database, facts);
}

struct Report<'a> {
    command: &'a str,
    database: &'a Location,
    facts: &'a Facts,
}

impl Report<'_> {
    /// The rows that the command prints, with amounts in the exchange's units. It must print some.
    fn rows(&self, arguments: &str) -> Vec<Json> {
        let mut command = program();
        command.args([self.command, "--format", "json", "--database", &address(self.database)]);
        let text = prints(command.args(arguments.split(' '))).replace("\"market\"", "2147483647");
        let mut rows: Vec<Json> = text.lines().map(|line| line.parse().unwrap()).collect();
        for cell in rows.iter_mut().flat_map(|row| row.as_object_mut().unwrap().values_mut()) {
            if let Some(Ok(units)) = cell.as_str().map(|it| it.replace('.', "").parse::<i64>()) {
                *cell = units.into();
            }
        }
        assert!(!rows.is_empty(), "{} {arguments}", self.command);
        rows
    }

    #[track_caller]
    fn must_be(&self, columns: &str, right: impl IntoIterator<Item = Json>) {
        same_rows(&self.rows(ALL_DATES), columns, right);
    }

    fn date(&self, day: usize) -> String {
        self.facts.sessions[day].date.to_string()
    }

    fn currency(&self, fill: &Fill) -> String {
        self.facts.name((fill.made.currency.0, 0), fill.day)
    }

    fn standing(&self) -> impl Iterator<Item = &Fill> + Clone {
        self.facts.fills.iter().filter(|it| it.stands())
    }

    fn orders(&self) {
        let row = |it: &Order| {
            let (executed, value) = self.facts.executed([it]);
            let itself = it
                .successor
                .map(|next| &self.facts.orders[&next])
                .filter(|next| next.first == it.first);
            let state = match *it.steps.last().unwrap() {
                _ if itself.is_some_and(|next| next.day == it.day) => "triggered",
                _ if itself.is_some() => "carried",
                (.., "executed", 0) => "filled",
                (.., end, 0) => end,
                _ if executed > 0 => "partly filled",
                _ => "open",
            };
            let average = (value + executed / 2) / executed.max(1);
            let (stop, Order { number, first, account, symbol, side, price, .. }) =
                (it.conditions.stop.0, it);
            json!([
                number,
                first,
                account,
                symbol,
                side,
                price,
                stop,
                it.quantity,
                executed,
                average,
                it.leaves,
                state,
                it.replaces,
                it.successor.unwrap_or(0)
            ])
        };
        let columns = "order_number first_order account symbol side price stop quantity \
                       executed average_price leaves state replaces successor";
        self.must_be(columns, self.facts.orders.values().map(row));
        // On this date the first instrument was ACME, and another was DOTS.
        let some = self.rows("--account 2 --symbol DOTS --from 2026-11-24 --to 2026-11-24");
        let is_wanted = |it: &&Order| {
            (it.account, it.instrument) == (2, 3) && self.date(it.day) == "2026-11-24"
        };
        same_rows(&some, columns, self.facts.orders.values().filter(is_wanted).map(row));
    }

    /// The lives of all orders that have traded, and have had several numbers.
    fn order(&self) {
        let (facts, mut reports) = (self.facts, Reports::open(self.database).unwrap());
        for last in facts.orders.values().filter(|it| it.successor.is_none() && it.replaces != 0) {
            if facts.chain(last).all(|it| it.fills.is_empty()) {
                continue;
            }
            let life = match &*last.symbol {
                "CALM" => self.rows(&last.first.to_string()),
                _ => rows(|see| reports.order(last.first, see)),
            };
            let mut missing: BTreeSet<_> =
                facts.chain(last).flat_map(|it| &it.steps).map(|it| it.0).collect();
            let place =
                |row: &Json| ["order_number", "sequence"].map(|it| row[it].as_u64().unwrap());
            assert!(life.is_sorted_by_key(place), "order {}", last.number);
            for row in &life {
                let [number, at] = place(row);
                missing.remove(&at);
                // These count the shares in the feed.
                if !["rested", "restated", "reduced"].contains(&row["action"].as_str().unwrap()) {
                    let step = facts.orders[&number].steps.iter().rfind(|it| it.0 <= at);
                    assert_eq!(row["leaves"], step.unwrap().3, "{row}");
                }
            }
            assert!(missing.is_empty(), "{missing:?} of order {}", last.number);
        }
    }

    fn executions(&self) {
        let row = |it: &Fill| {
            let Fill { sequence, account, symbol, side, quantity, price, notional, fee, .. } = it;
            json!([
                sequence,
                it.made.order.0,
                account,
                symbol,
                side,
                quantity,
                price,
                notional,
                fee
            ])
        };
        let columns = "sequence order_number account symbol side quantity price notional fee";
        self.must_be(columns, self.standing().map(row));
        self.must_be("currency", self.standing().map(|it| json!([self.currency(it)])));
    }

    fn counterparties(&self) {
        let row = |it: &Fill| {
            let other = self.facts.orders[&it.made.contra.0].account;
            let currency = self.currency(it);
            json!([it.account, other, it.symbol, it.side, it.quantity, it.notional, currency])
        };
        self.must_be(
            "account with_account symbol side quantity notional currency",
            self.standing().map(row),
        );
    }

    fn best_execution(&self) {
        let minute = |it: &Fill| (it.instrument, it.day, it.time / MINUTE);
        let row = |it: &Fill| {
            let all = self.standing().filter(|other| minute(other) == minute(it));
            let (value, volume) = all
                .fold((0, 0), |sum, it| (sum.0 + it.notional.unsigned_abs(), sum.1 + it.quantity));
            json!([it.account, it.symbol, it.side, it.quantity, value * it.quantity / volume])
        };
        self.must_be("account symbol side quantity average_notional", self.standing().map(row));
    }

    fn trades(&self) {
        let row = |[it, sale]: [&Fill; 2]| {
            let (price, value) = if it.stands() {
                (it.price, it.notional)
            } else {
                (it.made.price.0, it.made.notional)
            };
            let Fill { trade, symbol, quantity, account, amended, .. } = it;
            json!([
                trade,
                symbol,
                quantity,
                price,
                value,
                account,
                sale.account,
                amended,
                self.currency(it)
            ])
        };
        let columns =
            "match_number symbol quantity price notional buy_account sell_account amended currency";
        self.must_be(columns, self.facts.trades().map(row));
    }

    fn candles(&self) {
        let right = candles(self.facts, |it| Some((it.time / MINUTE, it.day, it.symbol.clone())));
        self.must_be("symbol", right.keys().map(|it| json!([it.2])));
        self.must_be("open high low close volume trades", right.values().map(|it| json!(it)));
    }

    fn rejects(&self) {
        let right = self.facts.events().filter_map(|(at, _, event)| {
            let Event::Rejected(it) = event else { return None };
            Some(json!([at, it.user_ref_num.0, it.reason]))
        });
        self.must_be("sequence user_ref_num reason", right);
    }

    /// The kinds of action that the start of a day does not repeat.
    fn audit(&self) {
        let right = self.facts.events().filter_map(|(at, _, event)| {
            let action = match event {
                Event::DayStarted(_) => "DayStarted",
                Event::DayEnded(_) => "DayEnded",
                Event::TradeBusted(_) => "TradeBusted",
                Event::TradeCorrected(_) => "TradeCorrected",
                Event::SharesSplit(_) => "SharesSplit",
                Event::Refused(_) => "Refused",
                Event::MassCanceled(_) => "MassCanceled",
                Event::BalanceChanged(it) if it.reference != 0 => "BalanceChanged",
                _ => return None,
            };
            Some(json!([at, action]))
        });
        let (right, mut found) = (right.collect::<Vec<_>>(), self.rows(ALL_DATES));
        found.retain(|row| right.iter().any(|it| it[1] == row["action"]));
        same_rows(&found, "sequence action", right);
    }

    fn balances(&self) {
        let mut right = Vec::new();
        for day in 0..self.facts.day {
            for ((account, name), [opening, moved, traded, fees, closing]) in
                self.facts.balances(day)
            {
                let (date, is_cash) = (self.date(day), matches!(&*name, "USD" | "KRW"));
                right.push(match (self.command, is_cash) {
                    ("fees", _) if fees != 0 => json!([date, account, name, -fees]),
                    ("cash", true) | ("positions", false) => {
                        json!([date, account, name, opening, moved, traded, closing])
                    }
                    _ => continue,
                });
            }
        }
        let mut found = self.rows(ALL_DATES);
        found.retain(|row| {
            ["opening", "transferred", "traded", "closing"].iter().any(|it| row[it] != 0)
        });
        let columns = match self.command {
            "fees" => "date account currency fee",
            "cash" => "date account currency opening transferred traded closing",
            _ => "date account symbol opening transferred traded closing",
        };
        same_rows(&found, columns, right);
    }

    fn statements(&self) {
        for account in [1, 2, 3, 9] {
            let mut found = BTreeMap::<_, i64>::new();
            for row in self.rows(&account.to_string()) {
                let key =
                    ["date", "asset", "movement"].map(|it| row[it].as_str().unwrap().to_owned());
                let column =
                    if matches!(&*key[2], "opening" | "closing") { "balance" } else { "amount" };
                *found.entry(key).or_default() += row[column].as_i64().unwrap();
            }
            found.retain(|_, sum| *sum != 0);
            assert_eq!(found, self.facts.statement(account));
        }
    }

    fn tax(&self, logs_option: &str) {
        for (account, currency) in [1, 2, 3].into_iter().flat_map(|it| [(it, 1), (it, 2)]) {
            let cash = (currency, 0);
            let mut rows = self.rows(&format!("--account {account} {logs_option}"));
            rows.retain(|row| row["currency"] == self.facts.name(cash, 0));
            let sum = |column| rows.iter().map(|row| row[column].as_i64().unwrap()).sum::<i64>();
            let own =
                self.facts.movements.iter().filter(|it| (it.account, it.asset) == (account, cash));
            let earned: i64 = own.filter(|it| it.kind != "transfer").map(|it| it.amount).sum();
            if account == 3 {
                // It has traded for all its shares: its gain is its cash flow plus their cost.
                let lots = Reports::open(self.database).unwrap().cost_basis(account).unwrap();
                let lots =
                    lots.iter().filter(|(instrument, _)| (**instrument == 3) == (currency == 2));
                assert_eq!(sum("gain"), earned + lots.map(|(_, lot)| lot[2]).sum::<i64>());
            } else {
                // It never sells short, so all that it has received is proceeds.
                let buys = self.standing().filter(|it| {
                    (it.account, it.made.currency.0, it.side) == (account, currency, 'B')
                });
                assert_eq!(
                    sum("proceeds"),
                    earned + buys.map(|it| it.notional + it.fee).sum::<i64>()
                );
            }
        }
    }

    /// Compares two columns with their sums by date, instrument and account.
    #[track_caller]
    fn must_add_up(&self, columns: &str, parts: impl Iterator<Item = (usize, u16, u32, [u64; 2])>) {
        let mut sums = BTreeMap::<_, [u64; 2]>::new();
        for (day, instrument, account, part) in parts {
            let key = (self.date(day), instrument, account, self.facts.name((0, instrument), day));
            let sum = sums.entry(key).or_default();
            *sum = [sum[0] + part[0], sum[1] + part[1]];
        }
        let right = sums.iter().map(|(key, sum)| json!([key.0, key.3, key.2, sum[0], sum[1]]));
        self.must_be(&format!("date symbol account {columns}"), right);
    }

    fn self_trades(&self) {
        let own = self
            .facts
            .trades()
            .filter(|[it, sale]| it.stands() && it.made.header.firm == sale.made.header.firm);
        let part = |[it, sale]: [&Fill; 2]| {
            (
                it.day,
                it.instrument,
                if it.account == sale.account { it.account } else { 0 },
                [1, it.quantity],
            )
        };
        self.must_add_up("trades quantity", own.map(part));
    }

    /// A trigger or a carry is no message of the account.
    fn order_ratios(&self) {
        let sent = self.facts.orders.values().filter(|it| it.first == it.number);
        let sent = sent.map(|it| (it.day, it.instrument, it.account, [1, 0]));
        let fills = self.standing().map(|it| (it.day, it.instrument, it.account, [0, 1]));
        self.must_add_up("orders executions", sent.chain(fills));
    }

    /// Each row has the shares that its account took in ten minutes, and its furthest price in the
    /// last of them.
    fn price_moves(&self) {
        let mut taken = BTreeMap::<_, (u64, u64)>::new();
        for it in self.standing().filter(|it| it.made.liquidity == b'R') {
            let side = if it.side == 'B' { "B" } else { "S" };
            let key = (self.date(it.day), &it.symbol, it.account, side, it.time / MINUTE);
            let (shares, price) = taken.entry(key).or_insert((0, it.price));
            *price = if side == "B" { it.price.max(*price) } else { it.price.min(*price) };
            *shares += it.quantity;
        }
        let windows = taken.iter().map(|(key, (_, price))| {
            let first = (key.0.clone(), key.1, key.2, key.3, key.4 - 9);
            let shares: u64 = taken.range(&first..=key).map(|(_, it)| it.0).sum();
            json!([key.0, key.1, key.2, key.3, shares, price])
        });
        let taken: Vec<_> = windows.collect();
        for row in self.rows(ALL_DATES) {
            let found =
                ["date", "symbol", "account", "side", "quantity", "price"].map(|it| &row[it]);
            assert!(taken.contains(&json!(found)), "{row}");
            assert!(
                row["symbol"] != "ACME" || row["date"] != "2026-11-26" || row["alert"] == 0,
                "a split moves no price: {row}"
            );
        }
    }

    fn closes(&self) {
        let key = |it: &Fill| (self.date(it.day), it.instrument);
        let last: BTreeMap<_, _> = self.standing().map(|it| (key(it), it)).collect();
        let mut shares = BTreeMap::<_, u64>::new();
        for it in self.standing() {
            let last = last[&key(it)];
            if it.trade == last.trade || it.made.liquidity == b'C' && it.time == last.time {
                let side = if it.side == 'B' { "B" } else { "S" };
                *shares.entry((key(it), it.account, side)).or_default() += it.quantity;
            }
        }
        let right = shares.iter().map(|((of, account, side), shares)| {
            json!([of.0, last[of].symbol, account, side, shares])
        });
        // An account that only drove the price there is listed for its alert.
        let mut rows = self.rows(ALL_DATES);
        rows.retain(|row| row["quantity"] != 0 || row["alert"] == 0);
        same_rows(&rows, "date symbol account side quantity", right);
    }
}
