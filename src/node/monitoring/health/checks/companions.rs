//! The checks of the programs beside the node.

use rialto_config::venue::Program;
use rialto_control_plane::copies::State;
use rialto_control_plane::lags::READERS;
use rialto_runtime::counters::Verdict;
use rialto_runtime::deadlines::{BACKGROUND_LAG, doctor};

use super::{Facts, Outcome, failed, ok, span, warning};
use crate::monitoring::health::gateways::{FIX, REST};

pub(super) fn gateways(facts: &Facts) -> Option<Outcome> {
    let counter = if facts.leads() { "health.unserved" } else { "replica.leader_unserved" };
    let protocols = match facts.get(counter) & (FIX | REST) {
        0 => return None,
        FIX => "FIX",
        REST => "REST",
        _ => "FIX and REST",
    };
    let remedy = "run `rialto doctor` on the leader's host, and read its log. If only that host \
                  has the fault, run `rialto cluster transfer`";
    Some(failed(format!("the node that serves takes no orders over {protocols}"), remedy))
}

pub(super) fn companions(facts: &Facts) -> Option<Outcome> {
    let get = |program: Program, name| facts.get(&format!("companion.{}.{name}", program.name()));
    if let failing @ 1.. = facts.get("health.companions_failing") {
        let names = Program::ALL.into_iter().filter(|program| get(*program, "failing") != 0);
        let names = names.flat_map(|program| [", ", program.name()]).collect::<String>();
        let remedy = "the node's log names them in `is started again` or `a companion hangs`";
        let text = format!("companions that end again and again, or hang: {failing}{names}");
        return Some(failed(text, remedy));
    }
    // These poll the log. The servers wait for clients, and are probed.
    let still = [Program::Days, Program::Reporter].map(|it| (get(it, "still_s"), it.name()));
    let (seconds, name) =
        still.into_iter().find(|(seconds, _)| *seconds > doctor::COMPANION_STILL.seconds())?;
    let remedy = "check its disk or database; if those work, kill it, and it restarts";
    Some(failed(format!("the companion `{name}` has stood still for {}", span(seconds)), remedy))
}

/// A reader's verdict, and its lag in words.
fn reader(facts: &Facts, name: &str) -> Option<(Verdict, String)> {
    let verdict = Verdict::from_number(facts.find(&format!("reader.{name}.verdict"))?);
    Some((verdict, span(facts.get(&format!("reader.{name}.lag_ms")) / 1_000)))
}

fn behind(verdict: Verdict, text: String, remedy: &'static str) -> Outcome {
    if verdict == Verdict::Failed { failed(text, remedy) } else { warning(text, remedy) }
}

const STALL_REMEDY: &str =
    "the node's log has the cause; on a follower, check the line to the leader";

pub(super) fn readers(facts: &Facts) -> Option<Outcome> {
    let names = READERS.into_iter().map(|(name, _)| name).filter(|name| *name != "reporter");
    let all = names.chain(["snapshots"]).filter_map(|name| Some((reader(facts, name)?, name)));
    let late = all.clone().filter(|((verdict, _), _)| *verdict >= Verdict::Behind);
    let late: Vec<_> = late.map(|((_, lag), name)| format!("{name} {lag}")).collect();
    Some(match all.map(|((verdict, _), _)| verdict).max()? {
        Verdict::Current => ok("the gateways keep up with the log"),
        Verdict::Stalled => {
            warning("this host's log is stalled, so its gateways take only cancels", STALL_REMEDY)
        }
        worst => {
            let remedy = "wait if the lag falls; otherwise give the program more CPU time, or \
                          check whether it is paused or its disk hangs";
            behind(worst, format!("behind the log: {}", late.join(", ")), remedy)
        }
    })
}

pub(super) fn reporter(facts: &Facts) -> Option<Outcome> {
    Some(match (reader(facts, "reporter")?, facts.get("reader.reporter.still_s")) {
        ((Verdict::Current, _), _) => ok("the reporter keeps up with the log"),
        ((Verdict::Stalled, _), _) => {
            warning("reports are not live: the log is stalled", STALL_REMEDY)
        }
        ((verdict, _), still) if still >= BACKGROUND_LAG.seconds() => {
            let text = format!("the reporter is stuck: it has stored nothing for {}", span(still));
            let remedy =
                "the node's log has its error; without one, see what its database waits for";
            behind(verdict, text, remedy)
        }
        ((verdict, lag), _) => {
            let remedy =
                "wait if the lag falls; otherwise give it more CPU time, or set reporter.firms";
            behind(verdict, format!("the reporter's database is {lag} behind"), remedy)
        }
    })
}

pub(super) fn copies(facts: &Facts) -> Option<Outcome> {
    let state = State::of(facts.get("health.copies_state"))?;
    let (finding, remedy) = state.words();
    let text = match facts.get("health.copies_day") {
        0 => format!("{finding}; no day is verified yet"),
        day => format!("{finding}; the days up to {day} were verified"),
    };
    Some(match state {
        State::Sound => ok(text),
        State::LacksDays | State::OtherHistory | State::Url => failed(text, remedy),
        _ => warning(text, remedy),
    })
}
