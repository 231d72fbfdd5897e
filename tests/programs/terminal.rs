//! Help and commands on a terminal of 80 columns and 24 rows, which `script` provides.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use rialto_harness::{Scratch, installed, prints};

const RIALTO: &str = env!("CARGO_BIN_EXE_rialto");
/// A full cell of a graph.
const BAR: &str = "\u{2588}";
/// Shows the cursor, and leaves the alternate screen.
const RESTORED: &str = "\x1b[?25h\x1b[?1049l";

#[test]
fn the_help_of_every_command_fits() {
    let list = include_str!("../surface/options.txt").lines();
    let commands: Vec<_> = list.filter_map(|line| Some(line.split_once(':')?.0)).collect();
    let script = commands.iter().map(|command| format!("./{command} -h; ./{command} --help"));
    let help = shown(&script.collect::<Vec<_>>().join("\n"));
    assert_eq!(help.matches("Usage: ").count(), 2 * commands.len());
    let long: Vec<_> = help.lines().filter(|line| line.chars().count() > 80).collect();
    assert!(long.is_empty(), "{long:#?}");
}

#[test]
fn wrapped_help_keeps_its_tables_and_its_examples_can_be_pasted() {
    let help = shown("./rialto; ./rialto candles -h; ./rialto run -h");
    for part in [
        "a subscriber\n              that checks its feed\n",
        " \\\n      --from '2026-11-22 09:30' --to '2026-11-22 10:00'\n",
        "\n  # a bare node\n  rialto run --config",
    ] {
        assert!(help.contains(part), "{part:?} is missing:\n{help}");
    }
}

#[test]
fn help_into_a_pipe_is_not_wrapped() {
    let help = shown("./rialto client -h | cat");
    assert!(help.lines().any(|line| line.len() > 120), "{help}");
    assert_eq!(help.trim(), prints(Command::new(RIALTO).args(["client", "-h"])).trim());
}

#[test]
fn init_sandbox_and_doctor_break_no_word_and_the_verdict_comes_last() {
    let directory = Scratch::on_disk();
    let market = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/market-small.toml");
    let said = shown(&format!(
        "cd '{}'; PATH=$OLDPWD:$PATH
         printf '[[instrument]]\\nlot = 1' >wrong.toml
         cp '{market}' closed.toml
         printf '[[schedule]]\\nopen = \"40:00:00\"\\nclose = \"41:00:00\"' >>closed.toml
         ! rialto init --market wrong.toml --directory venue &&
         ! rialto sandbox --market wrong.toml --port-base 0 &&
         rialto init --market '{market}' --directory venue &&
         rialto sandbox --port-base 0 --rate 0 --until-eof </dev/null &&
         rialto sandbox --market closed.toml --port-base 0 --rate 0 --until-eof </dev/null &&
         ! rialto doctor --config venue/node.toml",
        directory.display()
    ));
    // A path or a link can be wider than the terminal.
    let is_broken = |line: &&str| line.len() > 80 && line.trim_end_matches(" \\").contains(' ');
    assert_eq!(said.lines().find(is_broken), None, "{said}");
    assert!(said.contains("'buy 100 GLAS market'"), "{said}");
    assert!(said.contains("warning: continuous trading is scheduled"), "{said}");
    assert!(said.ends_with("trade\nCan a broker trade now? no\n"), "{said}");
}

#[test]
fn the_demo_never_scrolls_and_after_ctrl_c_leaves_its_summary_and_warnings() {
    let directory = Scratch::on_disk();
    let mut script = terminal(&format!("exec {}", demo(&directory, 90)));
    let mut script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut output, mut said) = (BufReader::new(script.stdout.take().unwrap()), Vec::new());
    let mut await_text = |text: &str| loop {
        let start = said.len();
        assert!(output.read_until(0x1b, &mut said).unwrap() > 0, "no {text}");
        if String::from_utf8_lossy(&said[start..]).contains(text) {
            break;
        }
    };
    await_text("http://127.0.0.1:");
    await_text(BAR);
    crate::sandbox::kill_api_server(script.id());
    await_text("http://127.0.0.1:");
    script.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    output.read_to_end(&mut said).unwrap();
    assert!(script.wait().unwrap().success());

    let said = String::from_utf8(said).unwrap();
    let (display, after) = said.split_once(RESTORED).unwrap();
    let (_, display) = display.split_once("\x1b[?1049h").unwrap();
    assert!(!display.contains('\n') && !display.contains("\x1b[25H"), "{display:?}");
    assert_eq!(display.matches("http://").count(), 2, "a link is written once");
    assert!(!said.contains("38;5;"), "NO_COLOR is set");
    assert!(after.contains("equal") && !after.contains("books_equal"), "{after}");
    assert!(display.contains("API server") && after.contains("API server"), "{after}");
}

#[test]
fn the_demos_error_comes_after_the_terminal_is_restored() {
    let directory = Scratch::on_disk();
    std::fs::create_dir(directory.join("secrets.unconfirmed.new")).unwrap();
    let said = shown(&format!("! {}", demo(&directory, 1)));
    let (_, after) = said.rsplit_once(RESTORED).unwrap();
    assert!(after.contains("secrets.unconfirmed: cannot be written"), "{said:?}");
}

#[test]
fn a_dumb_terminal_gets_the_demos_lines_and_its_summary() {
    let directory = Scratch::on_disk();
    let said = shown(&format!("TERM=dumb {}", demo(&directory, 1)));
    assert!(said.contains("in your browser: http://") && !said.contains('\x1b'), "{said:?}");
    assert!(said.contains("rebuilt from the feed equal the exchange's"), "{said}");
}

#[test]
#[cfg(feature = "dpdk")]
fn the_display_over_memif_says_what_is_measured() {
    let directory = Scratch::on_disk();
    let first_core = "$(taskset -cp $$ | sed 's/.*: //; s/[-,].*//')";
    let said = shown(&format!("taskset -c {first_core} {} --backend memif", demo(&directory, 3)));
    let (display, summary) = said.split_once(RESTORED).unwrap();
    let facts = ["net_memif", "no network card and no wire.", "In the node", "nothing spins."];
    for fact in facts {
        assert!(display.contains(fact) && summary.contains(fact), "{fact}: {said:?}");
    }
    assert!(display.contains("Round trip of a broker's order"), "the graphs fit: {display:?}");
}

fn demo(directory: &Path, seconds: u32) -> String {
    let options = "--symbols 20 --brokers 2 --rate 400";
    format!("./rialto demo {options} --duration {seconds} --dir '{}'", directory.display())
}

/// Runs shell commands on a terminal, in the directory of the programs.
fn terminal(commands: &str) -> Command {
    let mut script = installed("script", "bsdutils");
    script.args(["-qec", &format!("stty cols 80 rows 24\n{commands}"), "/dev/null"]);
    script.envs([
        ("SHELL", "/bin/sh"),
        ("TERM", "xterm"),
        ("NO_COLOR", "1"),
        ("LC_ALL", "C.UTF-8"),
    ]);
    script.current_dir(Path::new(RIALTO).parent().unwrap());
    script
}

fn shown(commands: &str) -> String {
    let output = terminal(commands).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().replace('\r', "")
}
