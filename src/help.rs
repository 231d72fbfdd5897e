//! The help of `rialto`: its commands in groups, and the help of those that other programs run.

use std::fmt::Write as _;

use clap::{Command, Parser};
use rialto::cli::logging::LogArgs;

/// The commands, by who uses them.
const GROUPS: [(&str, &[&str]); 6] = [
    ("For a first look", &["demo", "sandbox", "replay"]),
    ("For brokers and subscribers", &["client", "feed"]),
    (
        "For operators, to set up and run a venue",
        &["init", "join", "run", "observe", "api", "fix", "config", "hw", "migrate", "manual"],
    ),
    (
        "For operators, to monitor and maintain it",
        &["doctor", "top", "stat", "metrics", "cluster", "backup", "restore", "key", "log"],
    ),
    (
        "For the exchange's staff",
        &["market", "desk", "book", "trades", "candles", "report", "archive"],
    ),
    ("For Rialto's developers", &["bench", "sim", "books-diff"]),
];

/// Makes the help of `rialto` list its commands in groups, for which clap has no setting.
pub(crate) fn grouped(rialto: Command) -> Command {
    let header = rialto.get_styles().get_header();
    let literal = rialto.get_styles().get_literal();
    let mut text = String::new();
    for (users, names) in GROUPS {
        let _infallible = writeln!(text, "\n{header}{users}:{header:#}");
        for command in names.iter().filter_map(|name| rialto.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().unwrap_or_default();
            let _infallible = writeln!(text, "  {literal}{name:10}{literal:#}  {about}");
        }
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{before-help}}\
         {header}Options:{header:#}\n{{options}}\n\n\
         `rialto help COMMAND [SUBCOMMAND]` shows its options."
    );
    // Without a width, clap would wrap the list as if it were sentences.
    rialto.term_width(0).before_help(text.trim().to_owned()).help_template(template)
}

/// The command line `rialto help COMMAND [SUBCOMMAND]...`.
#[derive(Parser)]
struct Request {
    #[command(flatten)]
    _log: LogArgs,
    #[arg(value_parser = ["help"])]
    _verb: String,
    words: Vec<String>,
}

/// The words after `help`, if this process is asked for the help of a command that another program
/// runs. Such a command has no `--help` of its own, and passes that option on.
pub(crate) fn of_another_program(rialto: fn() -> Command) -> Option<Vec<String>> {
    let Request { words, .. } = Request::try_parse().ok()?;
    let is_passed_on = rialto().find_subcommand(words.first()?)?.is_disable_help_flag_set();
    // After an option or `--`, the program could take `--help` for a value, and act.
    (is_passed_on && !words.iter().any(|word| word.starts_with('-'))).then_some(words)
}
