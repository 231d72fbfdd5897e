//! Formats the results of checks as a table, as JSON and as `JUnit` XML.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;

use crate::change::Change;
use crate::checks::{Judged, Status};
use crate::target::Target;

/// Limit of the values and of the commands that the table shows for a check. JSON and the plan have
/// all.
const SHOWN_MAX: usize = 4;

/// A result in JSON. Keys are never renamed.
#[derive(Debug, Serialize)]
struct Row<'a> {
    id: &'static str,
    status: Status,
    /// Why the check was skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
    current: Option<String>,
    wanted: String,
    source: &'static str,
    /// Commands that fix the problem until the next boot.
    fix: Vec<String>,
    /// Parameters for the kernel's command line that fix the problem.
    kernel_parameters: &'a [String],
    manual: &'a [String],
    needs_reboot: bool,
}

impl<'a> Row<'a> {
    fn new(judged: &'a Judged) -> Self {
        let check = judged.check;
        let finding = judged.finding.as_ref().ok();
        let boot = finding.map_or(&[][..], |finding| &finding.boot);
        let changes = finding.map_or(&[][..], |finding| &finding.changes);
        Self {
            id: check.id,
            status: judged.status,
            reason: judged.finding.as_ref().err().map(|skip| skip.0.as_str()),
            current: finding.map(|finding| finding.now.join(", ")),
            wanted: finding
                .and_then(|finding| finding.wanted.clone())
                .unwrap_or_else(|| check.wants.to_owned()),
            source: check.reads,
            fix: changes.iter().map(Change::command).collect(),
            kernel_parameters: boot,
            manual: finding.map_or(&[][..], |finding| &finding.by_hand),
            needs_reboot: !boot.is_empty() && changes.is_empty(),
        }
    }
}

/// One line with the cores and cards that the checks are for.
fn heading(target: &Target) -> String {
    let cores = if target.cores.is_empty() {
        "no core for the node".to_owned()
    } else {
        format!("cores {} for the node ({})", target.cores, target.cores_from)
    };
    let cards: Vec<_> =
        target.nics.iter().map(|card| format!("{card} as {}", card.profile.name)).collect();
    let cards =
        if cards.is_empty() { "no network card for orders".to_owned() } else { cards.join(", ") };
    format!("{} processors; {cores}; {cards}", target.topology.online.len())
}

/// Formats a table with a line for each check, followed by the fixes of failed ones. Skipped checks
/// come last, grouped by reason.
pub(crate) fn table(target: &Target, judged: &[Judged]) -> String {
    let mut text = heading(target) + "\n\n";
    let width = judged.iter().map(|judged| judged.check.id.len()).max().unwrap_or_default();
    let mut skipped = BTreeMap::<_, Vec<_>>::new();
    for judged in judged {
        let Ok(finding) = &judged.finding else { continue };
        let row = Row::new(judged);
        let status = name(row.status);
        let _ = writeln!(text, "{status:<4}  {:width$}  {}", row.id, first_of(&finding.now, ", "));
        if judged.status == Status::Pass {
            continue;
        }
        let mut line = |what: &str, says: &str| {
            let _ = writeln!(text, "      {:width$}    {what:<9}{says}", "");
        };
        line("wanted", &row.wanted);
        row.fix.iter().take(SHOWN_MAX).for_each(|command| line("fix", command));
        if row.fix.len() > SHOWN_MAX {
            let more = row.fix.len() - SHOWN_MAX;
            line("", &format!("and {more} more, see rialto hw plan"));
        }
        row.kernel_parameters.iter().for_each(|parameter| line("boot", parameter));
        row.manual.iter().for_each(|what| line("manual", what));
    }
    for judged in judged {
        if let Err(skip) = &judged.finding {
            skipped.entry(&skip.0).or_default().push(judged.check.id);
        }
    }
    for (reason, ids) in skipped {
        let _ = writeln!(text, "skip  {}: {reason}", ids.join(", "));
    }
    let having = |status| judged.iter().filter(move |judged| judged.status == status);
    let counts = [Status::Fail, Status::Warn, Status::Info, Status::Skip, Status::Pass]
        .map(|status| format!("{} {}", having(status).count(), name(status)));
    // The table can be longer than a screen.
    let failed: Vec<_> = having(Status::Fail).map(|judged| judged.check.id).collect();
    if !failed.is_empty() {
        let _ = write!(text, "\nFAIL: {}", failed.join(", "));
    }
    let _ = write!(text, "\n{}; details: rialto hw explain ID", counts.join(", "));
    text
}

/// Joins the first texts of a list and counts the others.
fn first_of(texts: &[String], between: &str) -> String {
    let first = texts.iter().take(SHOWN_MAX).cloned().collect::<Vec<_>>().join(between);
    match texts.len().saturating_sub(SHOWN_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Formats all results as one JSON object.
pub(crate) fn json(target: &Target, judged: &[Judged]) -> String {
    let rows: Vec<_> = judged.iter().map(Row::new).collect();
    let cards: Vec<_> = target.nics.iter().map(ToString::to_string).collect();
    let cores = target.cores.to_string();
    serde_json::json!({ "cores": cores, "nics": cards, "checks": rows }).to_string()
}

/// Formats a `JUnit` test suite. Checks that fail are failures, and with `strict` also those that
/// warn.
pub(crate) fn junit(judged: &[Judged], strict: bool) -> String {
    let worst = if strict { Status::Warn } else { Status::Fail };
    let failures = judged.iter().filter(|judged| judged.status >= worst).count();
    let skipped = judged.iter().filter(|judged| judged.status == Status::Skip).count();
    let mut text = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"rialto hw check\" \
         tests=\"{}\" failures=\"{failures}\" errors=\"0\" skipped=\"{skipped}\">\n",
        judged.len()
    );
    for judged in judged {
        let row = Row::new(judged);
        let _ = write!(text, "  <testcase classname=\"hw\" name=\"{}\"", row.id);
        let now = row.current.as_deref().unwrap_or_default();
        let _ = match row.reason {
            Some(reason) => {
                writeln!(text, "><skipped message=\"{}\"/></testcase>", escaped(reason))
            }
            None if judged.status >= worst => {
                let says = escaped(&format!("{now}; wanted: {}", row.wanted));
                let fixes = [&row.fix, row.kernel_parameters, row.manual].concat().join("\n");
                let fixes = escaped(&fixes);
                writeln!(text, "><failure message=\"{says}\">{fixes}</failure></testcase>")
            }
            None => writeln!(text, "><system-out>{}</system-out></testcase>", escaped(now)),
        };
    }
    text + "</testsuite>"
}

/// Escapes text for XML. Control characters cannot be escaped and are replaced.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            c if c.is_control() && c != '\n' => escaped.push(char::REPLACEMENT_CHARACTER),
            c => escaped.push(c),
        }
    }
    escaped
}

pub(crate) fn name(status: Status) -> &'static str {
    match status {
        Status::Pass => "pass",
        Status::Skip => "skip",
        Status::Info => "info",
        Status::Warn => "warn",
        Status::Fail => "FAIL",
    }
}
