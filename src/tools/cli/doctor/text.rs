//! The diagnosis for people: passed checks, warnings, failures and then the verdict, so that a
//! small terminal keeps what matters most.

use std::io::{IsTerminal as _, stdout};

use rialto_console::help::wrapped;
use rialto_console::print;
use rialto_console::terminal::size;
use rialto_node::checks::{Diagnosis, Finding, Level, Question};

/// The indentation of remedies and of continued lines.
const MARGIN: usize = 13;

pub(super) fn print(diagnosis: &Diagnosis, is_break: bool) {
    let rows = if stdout().is_terminal() { size(stdout()).1 } else { usize::MAX };
    print!("{}", text(diagnosis, is_break, rows));
}

fn text(diagnosis: &Diagnosis, is_break: bool, rows: usize) -> String {
    let of = |level| diagnosis.findings.iter().filter(move |found| found.level == level);
    let mut problems: String = of(Level::Warning).chain(of(Level::Failed)).map(entry).collect();
    let verdict = verdict(diagnosis, is_break);
    // The shell's prompt takes a row.
    if problems.lines().count() + verdict.lines().count() >= rows {
        problems += "\nIn short:\n";
        for level in [Level::Warning, Level::Failed] {
            let checks: Vec<_> = of(level).map(|found| found.check).collect();
            if !checks.is_empty() {
                problems += &row(level, &checks.join(", "));
            }
        }
        // Checks run from cause to effect: without a leader, most of the others fail too.
        if let Some(first) = of(Level::Failed).next() {
            problems.extend(["Begin with:\n", &entry(first)]);
        }
    }
    of(Level::Ok).map(entry).chain([problems, verdict]).collect()
}

fn row(level: Level, text: &str) -> String {
    let word = match level {
        Level::Ok => "ok",
        Level::Warning => "warning",
        _ => "FAILED",
    };
    wrapped(&format!("  {word:<7}  {text}"), MARGIN) + "\n"
}

fn entry(Finding { check, level, text, remedy, .. }: &Finding) -> String {
    let remedy = remedy.map(|it| wrapped(&format!("{:MARGIN$}remedy: {it}", ""), MARGIN) + "\n");
    row(*level, &format!("{check:<12}  {text}")) + &remedy.unwrap_or_default()
}

fn verdict(diagnosis: &Diagnosis, is_break: bool) -> String {
    let of = |question| diagnosis.findings.iter().filter(move |found| found.question == question);
    let is_in_order = of(Question::Host).all(|found| found.level != Level::Failed);
    let word = |answer| if answer { "yes" } else { "no" };
    let waits = diagnosis.can_trade && is_break;
    let now = if waits { "after the break" } else { word(diagnosis.can_trade) };
    let lines = [
        (Question::Now, "Can a broker trade now? ", now),
        (Question::Failover, "After a failover? ", word(diagnosis.can_fail_over)),
        (Question::Host, "Is this host in order? ", word(is_in_order)),
    ];
    let asked = lines.into_iter().filter(|(question, ..)| of(*question).next().is_some());
    asked.flat_map(|(_, words, answer)| [words, answer, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_that_would_scroll_away_are_named_again_with_the_first_remedy() {
        let mut diagnosis = Diagnosis::without_node("it hangs", "restart it");
        let first = diagnosis.findings[0].clone();
        let more = [("backup", Level::Warning), ("lag", Level::Failed)];
        diagnosis.findings.extend(more.map(|(check, level)| Finding {
            check,
            level,
            ..first.clone()
        }));
        assert_eq!(text(&diagnosis, false, 8).lines().count(), 7);
        let end = "In short:
  warning  backup
  FAILED   node, lag
Begin with:
  FAILED   node          it hangs
             remedy: restart it
Can a broker trade now? no
";
        assert_eq!(text(&diagnosis, false, 7).split_once("\n\n").unwrap().1, end);
    }

    #[test]
    fn a_break_delays_a_yes_and_leaves_a_no() {
        let mut diagnosis = Diagnosis::without_node("", "");
        assert_eq!(verdict(&diagnosis, true), "Can a broker trade now? no\n");
        diagnosis.can_trade = true;
        assert_eq!(verdict(&diagnosis, true), "Can a broker trade now? after the break\n");
    }
}
