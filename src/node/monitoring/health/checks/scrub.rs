//! The check of what the scrub has found in the logs, the archive and its copies.

use super::{DAY_S, Facts, Outcome, failed, ok, span, warning};
use crate::storage::scrub::Unrepaired;

/// The alert has the same limits. The copies have all days, so their pass may take longer.
const AGES_MAX_S: [(&str, u64); 3] =
    [("logs", 7 * DAY_S), ("archive", 7 * DAY_S), ("copies", 90 * DAY_S)];

pub(super) fn scrub(facts: &Facts) -> Option<Outcome> {
    let get = |name: &str| facts.get(&format!("health.{name}"));
    if let Some(why) = Unrepaired::of(facts.find("health.log_damage")?) {
        let log = if get("log_damage_kind") == 1 { "commands" } else { "events" };
        let ((cause, remedy), segment) = (why.words(), get("log_damage_segment"));
        return Some(failed(format!("{log}/{segment:08}.seg is damaged, and {cause}"), remedy));
    }
    if let day @ 1.. = get("archive_damage") {
        let remedy = "a cluster fetches it again by itself, unless the disk keeps failing; \
                      otherwise copy that day from a backup";
        return Some(failed(format!("day {day} of the archive is damaged"), remedy));
    }
    if let day @ 1.. = get("copies_damage") {
        let remedy = "replace it by that day of a host's archive, or of a backup on other storage";
        return Some(failed(format!("day {day} of archive.copies is damaged"), remedy));
    }
    let ages = AGES_MAX_S.iter().filter_map(|&(what, most)| {
        let passed = Some(get(&format!("{what}_scrubbed_s"))).filter(|at| *at != 0)?;
        Some((format!("{what} {}", span(facts.since(passed))), facts.since(passed) > most))
    });
    let (ages, overdue): (Vec<_>, Vec<_>) = ages.unzip();
    let text = format!("no damage; time without a full scrub: {}", ages.join(", "));
    Some(match get("log_repairs") {
        0 if ages.is_empty() => return None,
        0 if overdue.contains(&true) => warning(text, "raise logs.scrub_mib_per_second"),
        0 => ok(text),
        repairs => warning(
            format!("damaged places in the logs that were repaired within a day: {repairs}"),
            "check the disk's SMART data and the kernel's log; replace it if damage returns",
        ),
    })
}
