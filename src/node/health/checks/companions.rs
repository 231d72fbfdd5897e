//! The checks of the programs beside the node.

use rialto_config::venue::Program;
use rialto_control_plane::copies::State;
use rialto_control_plane::lags::READERS;
use rialto_runtime::deadlines::{READER_LAG, doctor};

use super::{Facts, Outcome, failed, ok, span, warning};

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

pub(super) fn readers(facts: &Facts) -> Option<Outcome> {
    let gateways = READERS.into_iter().filter(|(_, program)| *program != Program::Reporter);
    let lags: Vec<_> = gateways
        .filter_map(|(name, _)| Some((facts.find(&format!("reader.{name}.lag_ms"))?, name)))
        .collect();
    let (worst, _) = *lags.iter().max()?;
    let behind = lags.iter().filter(|(lag, _)| *lag > READER_LAG.millis());
    let behind: Vec<_> = behind.map(|(lag, it)| format!("{it} {}", span(lag / 1_000))).collect();
    Some(if !behind.is_empty() {
        let text = format!("behind the log, and refusing requests: {}", behind.join(", "));
        let remedy = "wait if the lag falls; otherwise give the program more CPU time, or check \
                      whether it is paused or its disk hangs";
        if worst > doctor::GATEWAY_LAG.millis() {
            failed(text, remedy)
        } else {
            warning(text, remedy)
        }
    } else if lags.iter().any(|(_, name)| facts.is(&format!("reader.{name}.stalled"))) {
        let remedy = "the node's log has the cause; on a follower, check the line to the leader";
        warning("this host's log is stalled, so its gateways take only cancels", remedy)
    } else {
        ok("the gateways keep up with the log")
    })
}

pub(super) fn reporter(facts: &Facts) -> Option<Outcome> {
    let (lag, still) =
        (facts.find("reader.reporter.lag_ms")?, facts.get("reader.reporter.still_s"));
    Some(if still > doctor::REPORTER_STILL.seconds() {
        let text = format!("the reporter is stuck: it has stored nothing for {}", span(still));
        let remedy = "the node's log has its error; without one, see what its database waits for";
        if still > doctor::REPORTER_STUCK.seconds() {
            failed(text, remedy)
        } else {
            warning(text, remedy)
        }
    } else if lag > doctor::REPORTER_LAG.millis() {
        let remedy =
            "wait if the lag falls; otherwise give it more CPU time, or set reporter.firms";
        warning(format!("the reporter's database is {} behind", span(lag / 1_000)), remedy)
    } else {
        ok("the reporter keeps up with the log")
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
