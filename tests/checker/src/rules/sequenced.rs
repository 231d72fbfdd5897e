//! Rules for OUCH and the feed, whose messages the log numbers.

use std::collections::{BTreeMap, BTreeSet};

use super::{Evidence, Finding, SLACK_MS, demand};
use crate::log::{Day, OuchKey};
use crate::market::{OUCH, Party, UFO};
use crate::records::{Loss, Numbered, Ouch, Time, Wire};
use crate::script::Action;

/// A subscriber gets a lost message again if its day lasts this much longer.
const RECOVERY_MS: Time = 10_000;

pub(super) fn check(evidence: &Evidence, is_timed: bool, findings: &mut Vec<Finding>) {
    let records = &evidence.records;
    for (party, ouch) in
        [(&OUCH, &records.ouch), (&UFO, &records.ufo)].into_iter().chain(&records.load)
    {
        messages(evidence, party, ouch, findings);
        requests(evidence, party, ouch, findings);
    }
    feed(evidence, is_timed, findings);
}

fn messages(evidence: &Evidence, party: &Party, ouch: &Ouch, findings: &mut Vec<Finding>) {
    let (name, mut last) = (party.name, BTreeMap::new());
    for heard @ Numbered { at, session, number, message } in &ouch.heard {
        let expected = last.insert(session, *number).unwrap_or(0) + 1;
        demand!(findings, Once, *number >= expected, "{name} heard again {heard:?}");
        demand!(
            findings,
            Delivery,
            *number <= expected,
            "{name} lacks {expected} before {heard:?}"
        );
        let day = evidence.log_at(*at).day(session);
        let port = evidence.log_at(*at).ports.get(party.port);
        let logged =
            day.and_then(|day| day.ouch.get(&OuchKey { port: *port?, number: *number })).copied();
        if message.is_some() {
            demand!(findings, Truth, *message == logged, "{name} heard {heard:?}, not {logged:?}");
        } else {
            let is_whole = logged.is_none() && day.is_some_and(|day| day.ended.is_some());
            demand!(findings, Delivery, is_whole, "{name}'s session ended early: {heard:?}");
        }
    }
}

fn requests(evidence: &Evidence, party: &Party, ouch: &Ouch, findings: &mut Vec<Finding>) {
    let name = party.name;
    // The exchange takes requests in order, so all orders before an answered one have answers.
    let (mut answers, mut last) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
    for Numbered { session, message, .. } in &ouch.heard {
        if let Some(Wire { kind: kind @ ('A' | 'U' | 'J'), order, .. }) = *message {
            answers.entry(order).or_default().push(kind);
            last.insert(session, order);
        }
    }
    for (session, step) in ouch.sent.iter().filter(|(_, step)| step.makes_order()) {
        let answers = answers.get(&step.number.into()).map_or(&[][..], Vec::as_slice);
        let made = evidence.logs.iter().map(|log| log.made(party.account, step.number).len()).max();
        let is_owed = matches!(step.action, Action::Enter { .. })
            && last.get(session).is_some_and(|last| *last > step.number.into());
        let is_sound = match (answers, made) {
            ([], Some(0 | 1)) => !is_owed,
            (['J'], Some(0)) | (['A' | 'U'], Some(1)) => true,
            _ => false,
        };
        demand!(
            findings,
            Outcome,
            is_sound,
            "{name}'s {step:?}: answers {answers:?}, orders {made:?}"
        );
    }
}

fn feed(evidence: &Evidence, is_timed: bool, findings: &mut Vec<Finding>) {
    let (feed, mut numbers) = (&evidence.records.feed, BTreeSet::new());
    for heard @ Numbered { at, session, number, message } in feed {
        let day = evidence.log_at(*at).day(session);
        let logged = day.and_then(|day| day.feed.get(number)).map(|message| message.wire);
        demand!(findings, Truth, *message == logged, "the feed had {heard:?}, not {logged:?}");
        numbers.insert((session, *number));
    }
    // Datagrams can be lost, and hosts send them again only until the day ends.
    let Some(first) = feed.first().filter(|_| is_timed) else { return };
    // Nobody hears a leader without a link, and it may have to wait a minute to hand over.
    let cuts = evidence.records.losses.iter().filter(|loss| loss.how == Loss::OF_LINK);
    let heard_after = |at| feed.iter().find(|heard| heard.at > at).map_or(0, |heard| heard.at);
    let silences: Vec<_> = cuts.map(|cut| cut.at..heard_after(cut.at + SLACK_MS)).collect();
    for log in &evidence.logs {
        for Day { session, ended, feed, .. } in log.days.iter().filter(|d| d.began >= log.began) {
            let end = ended.unwrap_or(0).saturating_sub(RECOVERY_MS);
            let silence = silences.iter().find(|silence| silence.contains(&end));
            let owed = first.at..silence.map_or(end, |silence| silence.start - SLACK_MS);
            let mut owed = feed.iter().filter(|(_, message)| owed.contains(&message.time));
            let lost = owed.find(|(number, _)| !numbers.contains(&(session, **number)));
            demand!(findings, Delivery, lost.is_none(), "the feed of {session} lacks {lost:?}");
        }
    }
}
