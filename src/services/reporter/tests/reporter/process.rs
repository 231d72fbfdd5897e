//! Tests the program: killed at any moment, with a server that crashes, and with bad input.

use std::fs;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::process::Command;
use std::thread;
use std::time::Duration;

use rialto_harness::history::{Exchange, ended_day, eventful_day, open_day};
use rialto_harness::postgresql::Server;
use rialto_harness::{Running, Scratch, exit_of, must_end};
use rialto_reports::{Filter, Location, Question, Reports};

use crate::databases::{InFile as _, OnServer as _};
use crate::{ask, catch_up, reconciled, until};

pub(crate) fn program() -> Command {
    rialto_harness::command(env!("CARGO_BIN_EXE_rialto-reporter"))
}

pub(crate) fn run(scratch: &Scratch, database: &str) -> Command {
    let mut command = program();
    command.arg("run").arg("--logs").arg(scratch.logs()).args(["--database", database]);
    command
}

/// The database as the command line has it.
pub(crate) fn address(database: &Location) -> String {
    match database {
        Location::File(path) => path.display().to_string(),
        Location::Server(at) => {
            let [postgres::config::Host::Unix(path)] = at.config.get_hosts() else {
                panic!("a socket")
            };
            let host = path.display().to_string().replace('/', "%2F");
            format!("postgres://reporter@{host}/{}", at.config.get_dbname().unwrap())
        }
    }
}

/// Starts a program repeatedly, and kills it after pseudo-random delays of up to 100 times `unit`.
pub(crate) fn kill_repeatedly(command: &mut Command, times: u32, unit: Duration) {
    let mut delay = 7;
    for _ in 0..times {
        let _killed = Running::spawn(command, "/dev/null".as_ref()).unwrap();
        delay = delay * 37 % 101;
        thread::sleep(unit * delay);
    }
}

/// The number of rows in the answer to each query.
fn count(database: &Location) -> [usize; 4] {
    let questions = [Question::Orders, Question::Executions, Question::Trades, Question::Rejects];
    questions.map(|question| ask(database, question, &Filter::default()).len())
}

/// Kills reporters at random moments, and compares the result with a database that was filled
/// without interruption.
fn survives_kills(database: &Location, orders: u32) {
    let (scratch, _exchange) = ended_day(orders);
    kill_repeatedly(&mut run(&scratch, &address(database)), 30, Duration::from_millis(3));
    let (status, text) = exit_of(run(&scratch, &address(database)).arg("--once"));
    assert_eq!(status, Some(0), "{text}");

    let whole = scratch.sqlite();
    catch_up(&scratch, &whole);
    assert_eq!(count(database), count(&whole));
    let done = reconciled(&scratch, database);
    assert!(done.rows > u64::from(orders) && done.balances > 0, "{done:?}");
}

#[test]
fn thirty_kills_lose_and_double_nothing_in_a_file() {
    let scratch = Scratch::in_memory();
    survives_kills(&scratch.sqlite(), 10_000);
}

#[test]
fn thirty_kills_lose_and_double_nothing_on_a_server() {
    let server = Server::start();
    survives_kills(&server.database("kills"), 5_000);
}

#[test]
fn a_server_that_crashes_and_comes_back_has_everything_once() {
    let mut server = Server::start();
    let database = server.database("crashes");
    let (scratch, mut exchange) = open_day(2_000);
    let mut reporter =
        Running::spawn(&mut run(&scratch, &address(&database)), &scratch.join("said")).unwrap();
    for round in 1..=3 {
        server.crash();
        exchange.transfer(1, "USD", round);
        server.begin();
    }
    exchange.end_day();
    until("the reporter has the end of the day", || {
        assert!(reporter.status().is_none(), "the reporter ended");
        // The first reporter makes the tables.
        Reports::open(&database).is_ok()
            && ask(&database, Question::Audit, &Filter::default())
                .last()
                .is_some_and(|row| row["action"] == "DayEnded")
    });
    let done = reconciled(&scratch, &database);
    assert_eq!(done.differences, 0);
}

#[test]
fn bad_input_is_refused_with_its_remedy_and_changes_nothing() {
    let scratch = Scratch::in_memory();
    let file = address(&scratch.sqlite());
    let once = |scratch: &Scratch, database: &str| exit_of(run(scratch, database).arg("--once"));
    // No log yet, and no database.
    must_end(&once(&scratch, &file), 1, "No such file");
    let ended = exit_of(program().args(["trades", "--database", "/nowhere/report.db"]));
    must_end(&ended, 1, "no database here; rialto report run makes it");
    // Root may search every directory, so another error stands in for a lack of permission.
    let ended = exit_of(program().args(["trades", "--database", "/dev/null/report.db"]));
    must_end(&ended, 1, "Not a directory");

    let mut exchange = Exchange::new(&scratch.logs());
    eventful_day(&mut exchange, 10);
    assert_eq!(once(&scratch, &file).0, Some(0));
    // The log of another exchange, and one that is behind.
    let other = Scratch::in_memory();
    let mut stranger = Exchange::new(&other.logs());
    eventful_day(&mut stranger, 0);
    must_end(&once(&other, &file), 1, "ends before event");
    eventful_day_of_another_kind(&mut stranger);
    must_end(&once(&other, &file), 1, "give this exchange a database of its own");

    // A file that is none of ours, and one that is no database.
    let notes = scratch.join("notes.db");
    rusqlite::Connection::open(&notes).unwrap().execute_batch("CREATE TABLE notes (a)").unwrap();
    let ended = once(&scratch, &notes.display().to_string());
    must_end(&ended, 1, "holds something else than a reporter's tables");
    let words = scratch.join("words");
    fs::write(&words, "Not a database, but a text that is long enough to be one. ".repeat(20))
        .unwrap();
    must_end(&once(&scratch, &words.display().to_string()), 1, "the file is no SQLite database");

    // A schema of the future.
    let connection = rusqlite::Connection::open(&file).unwrap();
    connection.execute_batch("UPDATE schema_version SET version = 1000").unwrap();
    for ended in [once(&scratch, &file), exit_of(program().args(["trades", "--database", &file]))] {
        must_end(&ended, 1, "its schema is version 1000, and this program knows none after");
    }
    // No server at this address.
    let url = "postgres://me:secret@127.0.0.1:1/none";
    let logs = format!("--logs={}", scratch.logs().display());
    for words in [&["run", "--once", &logs][..], &["trades"]] {
        let (status, text) = exit_of(program().args(words).env("RIALTO_DATABASE", url));
        assert_eq!(status, Some(1));
        assert!(text.contains("check that the server runs") && !text.contains("secret"), "{text}");
    }
    let refused = once(&scratch, url);
    must_end(&refused, 1, "put the URL into RIALTO_DATABASE");
    assert!(!refused.1.contains("secret"), "{}", refused.1);
}

/// More than any other exchange here did.
fn eventful_day_of_another_kind(exchange: &mut Exchange) {
    for amount in 1..200 {
        exchange.transfer(2, "USD", amount);
    }
}

#[test]
fn other_users_cannot_read_a_database_whatever_the_umask() {
    let (scratch, _exchange) = ended_day(0);
    let file = scratch.join("report.db");
    let mut reporter = run(&scratch, file.to_str().unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"umask 0; exec "$@""#, "sh"]).arg(reporter.get_program());
    must_end(&exit_of(shell.args(reporter.arg("--once").get_args())), 0, "");
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o640);
}

/// The API server is such a reader: it may not write in the reporter's directory.
#[test]
fn a_reader_that_cannot_create_the_write_ahead_log_is_told_to_wait_for_the_reporter() {
    let (scratch, _exchange) = ended_day(0);
    let directory = scratch.join("reporter");
    fs::create_dir(&directory).unwrap();
    let file = directory.join("report.db").display().to_string();
    must_end(&exit_of(run(&scratch, &file).arg("--once")), 0, "");
    let set_mode = |mode| fs::set_permissions(&directory, fs::Permissions::from_mode(mode));
    set_mode(0o550).unwrap();
    // In a user namespace without a mapping, permissions bind root too.
    let mut reader = Command::new("unshare");
    reader.arg("--user").arg(program().get_program()).args(["trades", "--database", &file]);
    let ended = exit_of(&mut reader);
    set_mode(0o750).unwrap();
    must_end(&ended, 1, "wait until the reporter has started");
    assert!(!ended.1.contains("attempt to write"), "{}", ended.1);
}

#[test]
fn a_full_disk_is_waited_out() {
    let (scratch, _exchange) = ended_day(5_000);
    let small = scratch.join("small");
    fs::create_dir(&small).unwrap();
    // Runs in a separate mount namespace: the file system is too small at first, and grows while
    // the reporter waits.
    let script = "mount -t tmpfs -o size=2m small \"$1\" || exit 9; shift; \"$@\" 2>\"$said\" & \
                  reporter=$!; until grep -q 'make room' \"$said\"; do kill -0 $reporter || exit \
                  8; sleep 0.05; done; mount -o remount,size=200m \"$small\"; \
                  until grep -q 'has all events' \"$said\"; do kill -0 $reporter || exit 7; sleep \
                  0.05; done; kill $reporter; cp \"$small\"/report.db* \"$saved\"";
    let saved = scratch.join("saved");
    fs::create_dir(&saved).unwrap();
    let reporter = run(&scratch, &small.join("report.db").display().to_string());
    let mut command = Command::new("unshare");
    command.args(["--mount", "--map-root-user", "sh", "-c", script, "sh"]).arg(&small);
    command.arg(reporter.get_program()).args(reporter.get_args());
    command.env("small", &small).env("saved", &saved).env("said", scratch.join("said"));
    let (status, text) = exit_of(&mut command);
    let its_words = fs::read_to_string(scratch.join("said")).unwrap_or_default();
    assert_eq!(status, Some(0), "{text}{its_words}");
    let database = Location::File(saved.join("report.db"));
    let done = reconciled(&scratch, &database);
    assert!(done.rows > 8_000);
}

#[test]
fn it_goes_on_with_the_log_of_another_node() {
    let (scratch, mut exchange) = open_day(200);
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    exchange.end_day();
    // The logs of a cluster's nodes are the same bytes, but for how far each node's writer is.
    let other = Scratch::in_memory();
    for log in ["commands", "events"] {
        fs::create_dir_all(other.logs().join(log)).unwrap();
        for file in fs::read_dir(scratch.logs().join(log)).unwrap().map(Result::unwrap) {
            if file.file_name() != "positions" {
                fs::copy(file.path(), other.logs().join(log).join(file.file_name())).unwrap();
            }
        }
    }
    catch_up(&other, &database);
    let done = reconciled(&scratch, &database);
    assert_eq!((done.days, done.differences), (1, 0));
}

#[test]
fn each_day_is_reconciled_at_its_end_and_the_node_keeps_its_logs_until_then() {
    let scratch = Scratch::in_memory();
    let (database, reported) = (scratch.sqlite(), scratch.logs().join("reported"));
    let mut exchange = Exchange::new(&scratch.logs());
    eventful_day(&mut exchange, 200);
    let mut command = run(&scratch, &address(&database));
    let _reporter = Running::spawn(command.arg("--reconcile"), &scratch.join("said")).unwrap();
    // Days, rows compared, and differences.
    let reconciled = || {
        let connection = rusqlite::Connection::open(address(&database)).unwrap();
        let sql = "SELECT COUNT(*), SUM(compared), SUM(differences) FROM reconciliations";
        connection.query_row(sql, [], |row| {
            Ok((row.get::<_, i64>(0)?, row.get(1).unwrap_or(0), row.get(2).unwrap_or(0)))
        })
    };
    let has_stored = |exchange: &Exchange| {
        let trades = exchange.trades().len();
        until("all trades are stored", || {
            Reports::open(&database).is_ok() && count(&database)[2] == trades
        });
    };
    has_stored(&exchange);
    assert!(!reported.exists(), "the node keeps all logs of an open day");
    exchange.end_day();
    until("the day is reported", || reported.exists());
    let (days, compared, differences): (i64, i64, i64) = reconciled().unwrap();
    assert_eq!((days, differences), (1, 0));
    assert!(compared > 500, "{compared}");

    // With a difference the logs stay, to find out why.
    let told = fs::read(&reported).unwrap();
    eventful_day(&mut exchange, 100);
    has_stored(&exchange);
    let connection = rusqlite::Connection::open(address(&database)).unwrap();
    connection.busy_timeout(Duration::from_secs(20)).unwrap();
    let plant = "UPDATE trades SET notional = notional + 1 WHERE match_number = \
                 (SELECT MAX(match_number) FROM trades)";
    assert_eq!(connection.execute(plant, []).unwrap(), 1);
    exchange.end_day();
    until("both days are reconciled", || reconciled().unwrap().0 == 2);
    assert!(reconciled().unwrap().2 > 0);
    assert_eq!(fs::read(&reported).unwrap(), told);
}

#[test]
fn a_day_is_reconciled_once_its_damaged_log_is_repaired() {
    let (scratch, _exchange) = ended_day(200);
    let [segment, reported] =
        ["commands/00000000.seg", "reported"].map(|name| scratch.logs().join(name));
    catch_up(&scratch, &scratch.sqlite());
    fs::remove_file(&reported).unwrap();
    // Only the comparison reads the middle of the day again.
    let bytes = fs::read(&segment).unwrap();
    let at = bytes.iter().rposition(|byte| *byte != 0).unwrap() / 2;
    let file = fs::File::options().write(true).open(segment).unwrap();
    file.write_all_at(&[bytes[at] ^ 1], at as u64).unwrap();
    let (mut command, said) = (run(&scratch, &address(&scratch.sqlite())), scratch.join("said"));
    let _reporter = Running::spawn(command.arg("--reconcile"), &said).unwrap();
    until("it fails", || fs::read_to_string(&said).unwrap().contains("cannot reconcile a day"));
    file.write_all_at(&[bytes[at]], at as u64).unwrap();
    until("the day is reported", || reported.exists());
}

#[test]
fn a_day_that_is_reconciled_after_a_restart_releases_its_logs() {
    let (scratch, _exchange) = ended_day(200);
    let reported = scratch.logs().join("reported");
    let told = || {
        let file: serde_json::Value =
            serde_json::from_slice(&fs::read(&reported).unwrap()).unwrap();
        ["events", "commands"].map(|log| file[log]["last_sequence"].as_u64().unwrap())
    };
    catch_up(&scratch, &scratch.sqlite());
    let ends = told();
    fs::rename(&reported, reported.with_extension("new")).unwrap();
    let mut command = run(&scratch, &address(&scratch.sqlite()));
    let _reporter = Running::spawn(command.arg("--reconcile"), &scratch.join("said")).unwrap();
    until("the day is reported", || reported.exists());
    for (border, end) in told().into_iter().zip(ends) {
        assert!((end / 2..end).contains(&border), "{border} of {end}");
    }
}
