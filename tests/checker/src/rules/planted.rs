//! Checks the checker: plants one fault after another in the evidence of a run, as a broken venue
//! would have left it, and demands that its rule finds it.

use rialto_harness::oracle::Order;
use rialto_protocol::types::Price;
use serde_json::json;

use super::{Evidence, Finding, IN_FLIGHT_MS, Rule, check, slow, stops};
use crate::log::{Change, Fork, Log, Suspension};
use crate::market::{COPY, FIX, OUCH, OUCH_RUNAWAY, Party, REST, UFO};
use crate::records::{
    Answer, Call, DeskAction, Hold, Loss, Message, Numbered, OrderRow, Payment, Position,
    Revocation, Shown, Span, Starved, Time, Views,
};
use crate::script::{Action, RESTING, Step};

/// A time after all records.
const LATER: Time = Time::MAX / 2;

/// Returns `None` if the evidence has no place for the fault.
type Plant = fn(&mut Evidence) -> Option<()>;

pub(crate) const PLANTED: &[(Rule, &str, Plant)] = &[
    (Rule::Delivery, "OUCH skips a message", |e| remove(&mut e.records.ouch.heard, is_fill)),
    (Rule::Delivery, "UFO skips a message", |e| remove(&mut e.records.ufo.heard, is_fill)),
    (Rule::Delivery, "the feed skips a message", |e| {
        let lost = e.records.feed.remove(e.records.feed.iter().rposition(is_fill)?);
        let day = e.logs.last_mut()?.days.iter_mut().find(|day| day.session == lost.session)?;
        day.ended = Some(u64::MAX);
        Some(())
    }),
    (Rule::Delivery, "FIX leaves a fill untold", |e| untell(e, FIX)),
    (Rule::Delivery, "the drop copy leaves a fill untold", |e| untell(e, COPY)),
    (Rule::Delivery, "the WebSocket leaves a fill untold", |e| {
        let fills = &mut busy_span(e)?.fills;
        let key = fills.iter().filter(|(is_change, _)| *is_change).nth(1)?.1.key;
        fills.retain(|(_, row)| row.key != key);
        Some(())
    }),
    (Rule::Once, "OUCH repeats a message", |e| repeat(&mut e.records.ouch.heard, is_fill)),
    (Rule::Once, "FIX repeats a fill unmarked", |e| repeat(heard(e, FIX)?, is_first_fill)),
    (Rule::Once, "the WebSocket repeats a trade", |e| repeat(&mut busy_span(e)?.trades, |t| t.0)),
    (Rule::Truth, "OUCH tells other shares", |e| add_a_share(&mut e.records.ouch.heard)),
    (Rule::Truth, "the feed tells other shares", |e| add_a_share(&mut e.records.feed)),
    (Rule::Truth, "FIX tells another CumQty", |e| {
        let report = heard(e, FIX)?.iter_mut().find(|message| is_first_fill(message))?;
        report.text = report.text.replace("|14=", "|14=1");
        Some(())
    }),
    (Rule::Truth, "REST tells other executed shares", |e| {
        placed(e)?.answers[0].order.as_mut().map(|row| row.executed += 1)
    }),
    (Rule::Truth, "REST forgets a key", |e| refuse(e, 401, "UNKNOWN_KEY")),
    (Rule::Truth, "the desk claims a bust", |e| {
        let action = json!({ "kind": "bust", "matchNumber": 1 });
        e.records.desk.push(DeskAction { at: 0, number: 0, state: "done".to_owned(), action });
        Some(())
    }),
    (Rule::Outcome, "an order of OUCH enters twice", |e| enter_twice(e, OUCH)),
    (Rule::Outcome, "an order of UFO enters twice", |e| enter_twice(e, UFO)),
    (Rule::Outcome, "an order of FIX enters twice", |e| enter_twice(e, FIX)),
    (Rule::Outcome, "an order of REST enters twice", |e| enter_twice(e, REST)),
    (Rule::Outcome, "REST enters a refused order", |e| refuse(e, 503, "UNAVAILABLE")),
    (Rule::Outcome, "FIX enters a rejected order", |e| {
        let report = heard(e, FIX)?.iter_mut().find(|message| message.get(150) == "0")?;
        report.text = report.text.replace("|150=0|", "|150=8|").replace("|39=0|", "|39=8|");
        Some(())
    }),
    (Rule::Revocation, "a revoked key works late", |e| revoke(e, &[(1_001, true)])),
    (Rule::Revocation, "a revoked key works again", |e| revoke(e, &[(1, false), (2, true)])),
    (Rule::Hold, "a suspended account trades", |e| {
        let (log, account) = (&mut e.logs[0], OUCH.account);
        log.suspensions.insert(0, Suspension { sequence: 1, account });
        e.records.holds.push(Hold { at: 0, account, between: (0, log.end) });
        Some(())
    }),
    (Rule::Stop, "a runaway's order enters", |e| {
        let order = Order { account: OUCH_RUNAWAY.account, ..Order::default() };
        e.logs[0].facts.orders.insert(0, order);
        Some(())
    }),
    (Rule::Stop, "FIX enters an order from a stop", |e| {
        let mut sent = e.records.fix.get(FIX.port)?.sent.values();
        let has_entered =
            |(at, step): &&(Time, Step)| !e.log_at(*at).made(FIX.account, step.number).is_empty();
        let at = sent.find(has_entered)?.0;
        e.records.rest.clear();
        stop_at(e, at)
    }),
    (Rule::Stop, "REST enters an order from a stop", |e| {
        let at = placed(e)?.sent;
        e.records.fix.clear();
        stop_at(e, at)
    }),
    (Rule::Transfer, "a reference pays twice", |e| {
        e.logs.iter_mut().find_map(|log| log.transfers.values_mut().next()).map(|paid| paid.push(1))
    }),
    (Rule::Transfer, "a deposit pays unapproved", |e| {
        let mut transfers = e.records.transfers.iter_mut();
        transfers.find(|t| t.outcome == Payment::Confirmed)?.outcome = Payment::NotApproved;
        Some(())
    }),
    (Rule::Identity, "a session id is used twice", |e| {
        let days = &mut e.logs.last_mut()?.days;
        days.last_mut()?.session = days.first()?.session.clone();
        Some(())
    }),
    (Rule::Identity, "an ExecID gets another meaning", |e| {
        let mut report = heard(e, FIX)?.iter().rfind(|message| is_first_fill(message))?.clone();
        let log = restore(e)?;
        log.changes.get_mut(&report.event()?)?.time += 1;
        report.at = log.began;
        heard(e, COPY).map(|heard| heard.push(report))
    }),
    (Rule::Views, "the reporter loses an order", |e| views(e)?.reported_orders.pop().map(drop)),
    (Rule::Views, "the reporter loses a fill", |e| views(e)?.reported_fills.pop().map(drop)),
    (Rule::Views, "REST's history loses a fill", |e| views(e)?.fills.pop().map(drop)),
    (Rule::Views, "the archive is empty", |e| views(e).map(|views| views.archived.clear())),
    (Rule::Views, "the desk forgets its actions", |e| views(e).map(|views| views.actions.clear())),
    (Rule::Doctor, "the doctor says yes to a dead venue", |e| {
        let first = e.records.ouch.heard.first_mut()?;
        first.at -= 20_000;
        e.records.doctor.splice(0..0, [1, 10_000].map(|ms| (1, first.at + ms, true)));
        Some(())
    }),
    (Rule::Stall, "a stalled server claims to be live", |e| {
        e.records.stalls.push((1, 0, 5_001));
        Some(())
    }),
    (Rule::Freshness, "an old status is live", |e| {
        show(e, Position::Status(e.logs[0].days.first()?.session.clone(), 1))
    }),
    (Rule::Freshness, "REST shows an old book", |e| show(e, Position::Book(0))),
    (Rule::Freshness, "the WebSocket is late", |e| {
        show(e, Position::Trade(e.last_log().facts.fills.first()?.trade))
    }),
    (Rule::Freshness, "REST shows an ended order as new", |e| ask(e, REST, status, 17_000)),
    (Rule::Freshness, "FIX shows an ended order as new", |e| ask(e, FIX, status, 17_000)),
    (Rule::Entry, "REST enters an old order", |e| ask(e, REST, |_| RESTING, -7_000)),
    (Rule::Entry, "FIX enters an old order", |e| ask(e, FIX, |_| RESTING, -7_000)),
    (Rule::Cancel, "REST holds a cancel", |e| ask(e, REST, |of| Action::Cancel { of }, 3_000)),
    (Rule::Cancel, "FIX holds a cancel", |e| ask(e, FIX, |of| Action::Cancel { of }, 3_000)),
    (Rule::Tolerance, "a slow companion is restarted", |e| {
        e.records.starved.push(Starved { was_restarted: true, ..Starved::default() });
        Some(())
    }),
    (Rule::Tolerance, "a slow companion causes a failover", |e| {
        e.records.starved.push(Starved { has_lost_lead: true, ..Starved::default() });
        Some(())
    }),
    (Rule::Tolerance, "a clock step closes the API", |e| {
        e.records.clock_steps.push((1, 0..5_000));
        Some(())
    }),
    (Rule::History, "a host has another event", |e| {
        e.logs.last_mut().map(|l| l.forks.push(Fork { host: 2, sequence: 1 }))
    }),
    (Rule::History, "FIX is not told of a restore", |e| restore(e).map(drop)),
    (Rule::History, "FIX loses its sequence numbers", |e| {
        repeat(heard(e, FIX)?, Message::is_reset)
    }),
    (Rule::Recovery, "OUCH is away for two seconds", |e| {
        let at = e.logs[0].days.first()?.began;
        e.logs[0].days[0].ended = None;
        e.records.traded.get_mut(OUCH.name)?.insert(0, (at + 1, at + 2_000));
        e.records.losses.push(Loss { how: "planted", at, is_bounded: true });
        Some(())
    }),
    (Rule::Crash, "a node panics", |e| {
        e.records.crashes.push("planted".to_owned());
        Some(())
    }),
    (Rule::Coverage, "the feed is silent", |e| {
        e.records.feed.clear();
        Some(())
    }),
];

/// The planted faults that were not found.
pub(crate) fn unnoticed(evidence: &Evidence) -> Vec<&'static str> {
    let before = check(evidence, true);
    let is_found = |rule: Rule, plant: Plant| {
        let mut broken = evidence.clone();
        plant(&mut broken).is_some()
            && findings_of(rule, &broken).iter().filter(|finding| finding.rule == rule).count()
                > before.iter().filter(|finding| finding.rule == rule).count()
    };
    let missed = PLANTED.iter().filter(|(rule, _, plant)| !is_found(*rule, *plant));
    missed.map(|(_, name, _)| *name).collect()
}

/// Saves the time of the other rules where one module has the whole rule.
fn findings_of(rule: Rule, evidence: &Evidence) -> Vec<Finding> {
    let mut findings = Vec::new();
    match rule {
        Rule::Freshness | Rule::Entry | Rule::Cancel | Rule::Tolerance => {
            slow::check(evidence, &mut findings);
        }
        Rule::Stop => stops::check(evidence, &mut findings),
        _ => return check(evidence, true),
    }
    findings
}

/// Adds a stop during which an order of this time was sent.
fn stop_at(evidence: &mut Evidence, at: Time) -> Option<()> {
    evidence.records.stops.push(at..at + 1 + IN_FLIGHT_MS);
    evidence.records.stops.last().map(drop)
}

fn is_fill(heard: &Numbered) -> bool {
    heard.message.is_some_and(|wire| wire.kind == 'E')
}

fn is_first_fill(message: &Message) -> bool {
    message.get(150) == "F" && message.get(97) != "Y"
}

fn remove<T>(all: &mut Vec<T>, is_it: impl Fn(&T) -> bool) -> Option<()> {
    all.remove(all.iter().position(is_it)?);
    Some(())
}

fn repeat<T: Clone>(all: &mut Vec<T>, is_it: impl Fn(&T) -> bool) -> Option<()> {
    let at = all.iter().position(is_it)?;
    all.insert(at, all[at].clone());
    Some(())
}

fn add_a_share(heard: &mut [Numbered]) -> Option<()> {
    heard.iter_mut().find(|heard| is_fill(heard))?.message.as_mut().map(|wire| wire.values[0] += 1)
}

fn heard(evidence: &mut Evidence, party: Party) -> Option<&mut Vec<Message>> {
    evidence.records.fix.get_mut(party.port).map(|record| &mut record.heard)
}

fn untell(evidence: &mut Evidence, party: Party) -> Option<()> {
    let heard = heard(evidence, party)?;
    let event = heard.iter().find(|message| is_first_fill(message))?.event();
    heard.retain(|message| message.event() != event);
    Some(())
}

/// The span with the most new fills.
fn busy_span(evidence: &mut Evidence) -> Option<&mut Span> {
    let changes = |span: &&mut Span| span.fills.iter().filter(|(is_change, _)| *is_change).count();
    evidence.records.stream.iter_mut().max_by_key(changes)
}

/// A request of REST that has entered an order at its first attempt.
fn placed(evidence: &mut Evidence) -> Option<&mut Call> {
    evidence
        .records
        .rest
        .iter_mut()
        .rfind(|call| call.answers.first().is_some_and(|a| a.status == 201))
}

fn refuse(evidence: &mut Evidence, status: u16, code: &str) -> Option<()> {
    let answer = &mut placed(evidence)?.answers[0];
    *answer = Answer { at: answer.at, status, code: code.to_owned(), order: None };
    Some(())
}

fn enter_twice(evidence: &mut Evidence, party: Party) -> Option<()> {
    let mut entered = evidence.logs[0].entered.iter_mut();
    entered.find(|(key, _)| key.account == party.account).map(|(_, made)| made.push(made[0]))
}

fn revoke(evidence: &mut Evidence, attempts: &[(u64, bool)]) -> Option<()> {
    let attempts = attempts.iter().map(|(at, works)| (String::new(), *at, *works)).collect();
    evidence.records.revocations.push(Revocation { what: "planted", at: 0, attempts });
    evidence.records.revocations.last().map(drop)
}

/// Adds a generation that begins after all records.
fn restore(evidence: &mut Evidence) -> Option<&mut Log> {
    let mut log = evidence.logs.last()?.clone();
    log.began = LATER;
    evidence.logs.push(log);
    evidence.logs.last_mut()
}

fn views(evidence: &mut Evidence) -> Option<&mut Views> {
    evidence.records.views.get_mut(&2)
}

fn show(evidence: &mut Evidence, position: Position) -> Option<()> {
    evidence.records.shown.push(Shown { at: LATER, host: None, position });
    evidence.records.shown.last().map(drop)
}

const fn status(of: u32) -> Action {
    Action::Status { of }
}

/// Moves an order to [`LATER`], and lets it end 10 s afterwards. Adds a request about it, `ms`
/// after its entry, which a starved gateway answers with the order's first state.
fn ask(evidence: &mut Evidence, party: Party, action: fn(u32) -> Action, ms: i64) -> Option<()> {
    let (log, records) = (evidence.logs.last_mut()?, &mut evidence.records);
    let mut own = log.entered.iter().filter(|(key, _)| key.account == party.account);
    let (of, id, end) =
        own.find_map(|(key, made)| match log.history(made[0]).collect::<Vec<_>>()[..] {
            [(id, _), (end, Change { leaves: 0, .. })] if made[..] == [id] => {
                Some((key.step, id, end))
            }
            _ => None,
        })?;
    log.changes.get_mut(&id)?.time = LATER;
    log.changes.get_mut(&end)?.time = LATER + 10_000;
    log.days[log.facts.orders[&id].day].ended = None;
    let at = LATER.checked_add_signed(ms)?;
    let step = Step { number: of, is_buy: true, action: action(of) };
    records.starved.push(Starved { during: at..at + 1, ..Starved::default() });
    if party == REST {
        let row = OrderRow {
            id,
            status: "NEW".into(),
            executed: 0,
            average: Price(0),
            replaced_by: None,
        };
        let answers = vec![Answer { at, status: 200, code: String::new(), order: Some(row) }];
        let call = records.rest.iter_mut().find(|call| call.step.number == of)?;
        *call = Call { step, order: Some(id), sent: at, answers };
    } else {
        let fix = records.fix.get_mut(party.port)?;
        fix.sent.insert(of, (at, step));
        fix.resent.remove(&of);
        let text = format!("|790=s{of}|151={}|14=0|", log.changes[&id].leaves);
        fix.heard.push(Message { at, text });
    }
    Some(())
}
