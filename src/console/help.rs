//! Parses a program's arguments, with help that fits the terminal. Into a pipe, help is not
//! wrapped, so that `grep` finds whole sentences.
//!
//! Clap wraps sentences well. But it leaves usage lines too long, and would break tables, and
//! examples so that they cannot be pasted.

use std::fmt::Display;
use std::io::{IsTerminal as _, stderr, stdout};

use clap::builder::StyledStr;
use clap::{Command, Error, FromArgMatches, Parser};
use textwrap::{Options, WordSplitter};

use crate::terminal::{size, width};
use crate::version::with_build_kind;

/// Longer lines are hard to read.
const COLUMNS_MAX: usize = 100;
/// A table's last column wraps within itself if it is at least so wide.
const CELL_MIN: usize = 20;
/// Ends a line that a shell command continues.
const CONTINUATION: &str = " \\";
/// Stands in for a space at which a command must not break.
const NO_BREAK_SPACE: &str = "\u{a0}";

/// The arguments of this process. Ends it after help or an error.
#[must_use]
pub fn parse<T: Parser>() -> T {
    try_parse(T::command).unwrap_or_else(|error| error.exit())
}

/// The arguments of this process, by the command line that `command` makes.
///
/// # Errors
/// They are wrong, or ask for help.
pub fn try_parse<T: FromArgMatches>(command: impl Fn() -> Command) -> Result<T, Error> {
    let command = || with_build_kind(command());
    let mut plain = command().term_width(0);
    let matches = plain.try_get_matches_from_mut(std::env::args_os()).or_else(|error| {
        let (columns, _) = match error.use_stderr() {
            true if stderr().is_terminal() => size(stderr()),
            false if stdout().is_terminal() => size(stdout()),
            _ => return Err(error),
        };
        plain.build();
        fitted(command(), &mut plain, columns.min(COLUMNS_MAX)).try_get_matches()
    })?;
    T::from_arg_matches(&matches).map_err(|error| error.format(&mut plain))
}

/// A paragraph or a row for standard output. On a terminal it breaks between words, and continues
/// after `margin` spaces.
#[must_use]
pub fn wrapped(text: &str, margin: usize) -> String {
    on_terminal(text, |columns| fill(&text.replace('\n', " "), columns, &" ".repeat(margin)))
}

/// A line that ends in a shell command, broken on a terminal so that it can be pasted.
#[must_use]
pub fn wrapped_command(line: &str, margin: usize) -> String {
    on_terminal(line, |columns| continued(line, columns, &" ".repeat(margin)))
}

/// An error that follows `rialto: ` on standard error. On a terminal it breaks between words.
#[must_use]
pub fn wrapped_error(error: impl Display) -> String {
    const NAME: &str = "rialto:";
    wrapped_for_stderr(format!("{NAME} {error}"))[NAME.len()..].trim_start_matches(' ').to_owned()
}

/// Prints a warning on standard error. On a terminal it breaks between words.
pub fn warn(warning: impl Display) {
    eprintln!("{}", wrapped_for_stderr(format!("warning: {warning}")));
}

fn wrapped_for_stderr(text: String) -> String {
    if !stderr().is_terminal() {
        return text;
    }
    let (columns, _) = size(stderr());
    // An indented line is a quotation or a command, which must stay as it is.
    let lines = text
        .lines()
        .map(|line| if line.starts_with(' ') { line.to_owned() } else { fill(line, columns, "") });
    lines.collect::<Vec<_>>().join("\n")
}

fn on_terminal(text: &str, wrap: impl Fn(usize) -> String) -> String {
    let (columns, _) = size(stdout());
    let is_wide = text.lines().any(|line| width(line) > columns);
    if is_wide && stdout().is_terminal() { wrap(columns) } else { text.to_owned() }
}

/// Fits the help of a command and its subcommands. Only a `built` command knows its usage.
fn fitted(mut command: Command, built: &mut Command, columns: usize) -> Command {
    let fit = |text: &StyledStr| fit(&text.ansi().to_string(), columns);
    if let Some(text) = built.get_before_help() {
        command = command.before_help(fit(text));
    }
    if let Some(text) = built.get_after_help() {
        command = command.after_help(fit(text));
    }
    if let Some(text) = built.get_after_long_help() {
        command = command.after_long_help(fit(text));
    }
    let usage = built.render_usage().ansi().to_string();
    if usage.lines().any(|line| width(line) > columns) {
        let lines = usage.lines().map(|line| fill(line, columns, "           "));
        let usage = lines.collect::<Vec<_>>().join("\n");
        // Clap adds the heading.
        command = command.override_usage(usage.split_once(' ').unwrap_or_default().1.to_owned());
    }
    command.term_width(columns).mut_subcommands(|part| {
        match built.find_subcommand_mut(part.get_name()) {
            Some(built) => fitted(part, built, columns),
            None => part,
        }
    })
}

/// Wraps the indented lines of a text, which are examples or rows of tables.
fn fit(text: &str, columns: usize) -> String {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let text = text.split("\\\n").enumerate();
    let text: String =
        text.map(|(at, part)| if at > 0 { part.trim_start() } else { part }).collect();
    let mut lines = text.lines().peekable();
    let mut wrapped = Vec::new();
    while let Some(line) = lines.next() {
        wrapped.push(if width(line) <= columns || indent(line) == 0 {
            line.to_owned()
        } else if line.trim_start().starts_with("rialto") {
            example(line.trim_start(), columns)
        } else {
            let cell = line.rfind("  ").map_or(0, |gap| width(&line[..gap + 2]));
            let mut words: Vec<_> = line.split(' ').collect();
            while let Some(more) = lines.next_if(|next| indent(next) == cell && cell > indent(line))
            {
                words.extend(more.split_whitespace());
            }
            let margin = if cell + CELL_MIN <= columns { cell } else { 6 };
            fill(&words.join(" "), columns, &" ".repeat(margin))
        });
    }
    wrapped.join("\n")
}

/// Breaks a command as a shell reads it. A remark behind it becomes a comment above it.
fn example(line: &str, columns: usize) -> String {
    let (command, remark) = line.split_once("  ").unwrap_or((line, ""));
    let command = continued(&format!("  {command}"), columns, "      ");
    if remark.is_empty() {
        return command;
    }
    let remark = fill(
        &format!("  # {}", remark.split_whitespace().collect::<Vec<_>>().join(" ")),
        columns,
        "  # ",
    );
    format!("{remark}\n{command}")
}

/// Breaks a command with backslashes. A quotation stays whole, and an option stays with its value.
fn continued(command: &str, columns: usize, margin: &str) -> String {
    let mut parts = Vec::<String>::new();
    for word in command.split(' ') {
        let is_open = |part: &str| {
            part.matches(['\'', '"']).count() % 2 == 1
                || part.starts_with('-') && !part.contains(' ') && !word.starts_with('-')
                || part == ">"
        };
        match parts.last_mut() {
            Some(part) if is_open(part) => part.extend([" ", word]),
            _ => parts.push(word.to_owned()),
        }
    }
    let parts: Vec<_> = parts.iter().map(|part| part.replace(' ', NO_BREAK_SPACE)).collect();
    let lines = fill(&parts.join(" "), columns.saturating_sub(CONTINUATION.len()), margin);
    lines.replace(NO_BREAK_SPACE, " ").replace('\n', &format!("{CONTINUATION}\n"))
}

/// Breaks a line at spaces. Each further line begins with `margin`.
fn fill(line: &str, columns: usize, margin: &str) -> String {
    let options = Options::new(columns)
        .subsequent_indent(margin)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    let mut lines = textwrap::wrap(line, options);
    // A long path or link gives up its margin to stay whole.
    for line in lines.iter_mut().skip(1).filter(|line| width(line) > columns) {
        *line = line.trim_start().to_owned().into();
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_only_at_spaces_and_a_long_word_gives_up_its_margin() {
        let text = "see the well-known /a/very/long/path here";
        assert_eq!(fill(text, 14, "  "), "see the\n  well-known\n/a/very/long/path\n  here");
    }

    #[test]
    fn a_command_keeps_quotations_whole_and_options_with_their_values() {
        let command = "rialto halt --config node.toml 'bad news today'";
        let expected = "rialto halt \\\n  --config node.toml \\\n  'bad news today'";
        assert_eq!(continued(command, 26, "  "), expected);
    }
}
