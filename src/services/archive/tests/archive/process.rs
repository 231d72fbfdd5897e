//! Tests the program: its output, and what remains after a full disk or `kill -9`.

use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use rialto_day_archive::verify;
use rialto_harness::history::{ended_day, open_day};
use rialto_harness::{Scratch, exit_of, must_end};

use crate::Archives as _;
use crate::until;

pub(crate) fn program() -> Command {
    Command::new(env!("CARGO_BIN_EXE_rialto-archive"))
}

fn eod(scratch: &Scratch) -> Command {
    let mut command = program();
    command.arg("eod").arg(scratch.archives()).arg("--logs").arg(scratch.logs());
    command
}

#[test]
fn the_program_reports_archived_days_and_later_nothing_new() {
    let (scratch, mut exchange) = open_day(0);
    must_end(
        &exit_of(&mut eod(&scratch)),
        1,
        "rialto: the day of session 2611230001 is still open",
    );
    exchange.end_day();
    let (status, text) = exit_of(&mut eod(&scratch));
    assert_eq!(status, Some(0), "{text}");
    assert!(text.starts_with("archived and verified: ") && text.contains("6 executions, 3 trades"));
    let (status, text) = exit_of(&mut eod(&scratch));
    assert_eq!(status, Some(0), "{text}");
    assert!(text.starts_with("nothing new; verified again: "), "{text}");
    for directory in [scratch.archives(), scratch.archive_of("2611230001")] {
        let (status, text) = exit_of(program().arg("verify").arg(directory));
        assert_eq!(status, Some(0), "{text}");
        assert!(text.starts_with("verified: "), "{text}");
    }
    must_end(&exit_of(program().arg("verify").arg(scratch.logs())), 1, "no archive here");
}

#[test]
fn other_users_cannot_read_an_archive_whatever_the_umask() {
    let (scratch, _exchange) = ended_day(0);
    let archiver = eod(&scratch);
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"umask 0; exec "$@""#, "sh"]).arg(archiver.get_program());
    must_end(&exit_of(shell.args(archiver.get_args())), 0, "archived and verified");
    let day = scratch.archive_of("2611230001");
    assert_eq!(day.metadata().unwrap().mode() & 0o777, 0o750);
    assert_eq!(day.join("trades-0000.parquet").metadata().unwrap().mode() & 0o777, 0o640);
}

#[test]
fn a_full_disk_leaves_no_archive() {
    let (scratch, _exchange) = ended_day(3_000);
    std::fs::create_dir_all(scratch.archives()).unwrap();
    // Runs in a separate mount namespace with a small file system, then with a sufficient one.
    let script = "mount -t tmpfs -o size=$1 small \"$2\" && shift 2 && \"$@\"; echo status $?; \
                  ls -A \"$3\"";
    let run = |room: &str| {
        let mut command = Command::new("unshare");
        command.args(["--mount", "--map-root-user", "sh", "-c", script, "sh", room]);
        command.arg(scratch.archives()).arg(eod(&scratch).get_program());
        command.args(eod(&scratch).get_args());
        exit_of(&mut command).1
    };
    for room in ["4k", "32k", "100k"] {
        let text = run(room);
        assert!(text.contains("status 1\n"), "{text}");
        assert!(
            text.contains("the file system is full; free space and run the command again"),
            "{text}"
        );
        assert!(!text.contains("2611230001\n"), "{text}");
    }
    let text = run("8m");
    assert!(text.contains("status 0\n2611230001\n"), "{text}");
}

#[test]
fn kill_9_at_any_moment_leaves_a_complete_archive_or_none() {
    let (scratch, _exchange) = ended_day(4_000);
    let partial = scratch.archives().join(".partial-2611230001");
    let mut cut_short = 0;
    let whole = scratch.archive_of("2611230001");
    until("a run was cut short, and one ended or twelve were cut short", || {
        let mut child = eod(&scratch).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        until("the program writes or ends", || {
            partial.exists() || child.try_wait().unwrap().is_some()
        });
        thread::sleep(Duration::from_millis(cut_short * 40));
        child.kill().unwrap();
        child.wait().unwrap();
        if !whole.exists() {
            cut_short += 1;
            return cut_short == 12;
        }
        verify(&whole).unwrap();
        if cut_short == 0 {
            // On a busy host even the first kill can come too late.
            std::fs::remove_dir_all(&whole).unwrap();
        }
        cut_short > 0
    });
    let (status, text) = exit_of(&mut eod(&scratch));
    assert_eq!(status, Some(0), "{text}");
    assert_eq!(scratch.names(), ["2611230001"]);
    verify(&whole).unwrap();
}

#[test]
fn a_directory_without_a_finished_day_does_not_verify() {
    let scratch = Scratch::in_memory();
    for directory in [scratch.archives(), scratch.archives().join(".open")] {
        std::fs::create_dir(directory).unwrap();
        must_end(&exit_of(program().arg("verify").arg(scratch.archives())), 1, "no archive here");
    }
}
