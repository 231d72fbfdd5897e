//! Years with holidays, clock changes, lunch breaks, outages, halts and corporate actions.

use std::path::Path;

use rialto::types::command::{CommandHeader, CorporateAction, DayStart, IssueDefine, TermStart};
use rialto::types::{AccountId, ActionKind, ActionTerms, Date, Isin, Nanos, Symbol};
use rialto_config::Zone;
use rialto_config::market::Market;
use rialto_harness::commands::At;
use rialto_harness::history::{ALFA, BETA, day_end, new_exchange};
use rialto_reports::{Filter, Question, Reports};
use zerocopy::FromZeros as _;

use crate::answers::balances;
use crate::databases::InFile as _;
use crate::{ask, catch_up, reconciled};

const MARKET: &str = "time_zone = 'America/New_York'
    [[schedule]]
    open = '09:30:00'
    closing_auction = '15:00:00'
    close = '16:00:00'
    [calendar]
    hours = ['09:00:00-12:00:00', '13:00:00-16:30:00']
    holidays = [2027-01-01, 2027-07-05, 2027-12-24]
    extra_days = [2027-03-14, 2027-11-07] # The clocks change.
    half_days = { 2027-11-26 = '14:30:00' }";

#[test]
fn a_year_in_which_the_oracle_agrees_with_every_event_reconciles() {
    let scratch = crate::Scratch::in_memory();
    std::fs::create_dir(scratch.logs()).unwrap();
    rialto_engine::tests::days::write_year(51, true, &scratch.logs());
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    assert!(reconciled(&scratch, &database).days > 400);
    let after_lunch = "SELECT COUNT(*) FROM trade_amendments a JOIN trades t USING (match_number) \
                       WHERE a.day > t.day";
    let file = rusqlite::Connection::open(scratch.join("report.db")).unwrap();
    assert!(file.query_row(after_lunch, [], |row| row.get::<_, i64>(0)).unwrap() > 0);
}

#[test]
fn a_year_reconciles_and_has_no_trade_outside_its_hours() {
    let market = Market::parse(Path::new("market.toml"), MARKET).unwrap();
    let (calendar, zone) = (market.calendar().unwrap(), &Zone::named("America/New_York").unwrap());
    let ((scratch, mut exchange), symbol) = (new_exchange(), Symbol::new("BOLT").unwrap());
    let mut numbers = rialto_harness::Rng::new(51);
    let mut random = |below| numbers.below(below);
    exchange.activate(4);
    let header = CommandHeader::internal::<IssueDefine>(Nanos::ZERO);
    let (account, isin) = (AccountId(9), Isin::BLANK);
    exchange.give(&IssueDefine { header, symbol, account, isin, request: 0, shares: 0 });
    exchange.transfer(9, "USD", 1 << 60);
    for month in 1..=12 {
        let on = |kind| ActionTerms::new(kind, 20_270_005 + 100 * month);
        let [new_shares, old_shares] = [2 + month % 2, 3 - month % 2];
        let split = ActionTerms { new_shares, old_shares, ..on(ActionKind::Split) };
        exchange.give(&CorporateAction::new(symbol, split));
    }
    let (first, mut sessions) = ("2027-01-02".parse::<Date>().unwrap().midnight(), 0);
    for day in calendar.days_from(first, zone).take_while(|day| day.date.number() < 20_280_000) {
        if exchange.now >= day.end {
            continue;
        }
        exchange.now = exchange.now.max(day.start);
        sessions += 1;
        for schedule in calendar.schedules_in(day.date, zone) {
            exchange.give(&schedule);
        }
        let (session, midnight) = (day.date.session(sessions), calendar.midnight(day.date, zone));
        exchange.give(&DayStart { session, midnight, ..At(Nanos::ZERO).day(day.date) });
        exchange.log_in();
        for number in 1.. {
            exchange.buy(ALFA, number, &format!("{} BOLT {}", 1 + random(9), 1_000 + random(5)));
            exchange.sell(BETA, number, &format!("{} BOLT {}", 1 + random(9), 1_000 + random(5)));
            match random(100) {
                0..3 => exchange.begin_auction("BOLT"),
                3 => {
                    let dividend = ActionTerms::new(ActionKind::Dividend, day.date.number() + 100);
                    exchange.give(&CorporateAction::new(
                        symbol,
                        ActionTerms { amount: 70, ..dividend },
                    ));
                }
                4..7 => {
                    exchange.now = exchange.now.after(Nanos::from_secs(60 << random(12)));
                    let header = CommandHeader::internal::<TermStart>(Nanos::ZERO);
                    let start = TermStart { header, ..TermStart::new_zeroed() };
                    exchange.give(&start.with_reopening_ms(60_000));
                    exchange.log_in();
                }
                // To the next half hour, at which the calendar may have an entry.
                _ => exchange.wait(1_800 - exchange.now.second() % 1_800),
            }
            if exchange.now >= day.end {
                break;
            }
        }
        exchange.give(&day_end());
    }
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    assert_eq!(reconciled(&scratch, &database).days, u64::from(sessions));
    assert_eq!(balances(&database), exchange.balances());
    let (mut reports, mut closes) = (Reports::open(&database).unwrap(), 0);
    let trades = reports.ask(Question::Trades, &Filter::default(), &mut |trade| {
        let time = Nanos::from_secs(Nanos(trade.integer("time").cast_unsigned()).second());
        let date = zone.date_of(time);
        let hours = zone.moment(date, 34_200)..=zone.moment(date, 57_600);
        assert!(calendar.trades_on(date) && hours.contains(&time), "{}", trade.json());
        closes += u32::from(time == *hours.end());
        Ok(())
    });
    trades.unwrap();
    let audit = ask(&database, Question::Audit, &Filter::default());
    assert_eq!(audit.iter().filter(|row| row["action"] == "SharesSplit").count(), 12);
    assert!(sessions > 450 && closes > 100, "{sessions} sessions, {closes} trades at the close");
}
