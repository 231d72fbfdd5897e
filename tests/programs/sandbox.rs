//! Runs `rialto sandbox` as a user does, and causes each of its faults.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rialto::client::{Credentials, FeedItem, FeedOrder, FeedSocket, read_snapshot};
use rialto::config::Config;
use rialto::types::SessionId;
use rialto::wire::itch::Message;
use rialto_harness::process::{family, thread};
use rialto_harness::{
    Broker, SOON, Scratch, eventually, fails, must_say, rialto, succeeds, wait_for,
};

use crate::replay::{MESSAGES, Place, Started};
use crate::strategies::{ROOT, within};

fn stop(mut sandbox: Started) {
    rialto::sys::process::terminate(&mut sandbox.process).unwrap();
    sandbox.finish();
}

#[test]
fn each_fault_reaches_the_client() {
    let place = Place::new();
    let mut feed = FeedSocket::join(place.feed.parse().unwrap(), Ipv4Addr::LOCALHOST).unwrap();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "0"]));
    let with_secret = |secret: &str, words: &str| -> Command {
        let mut command = rialto();
        command.args(["sandbox", "fault", "--connect", &format!("{}:9009", place.host)]);
        command.args(["--secret", secret]).args(words.split(' '));
        command
    };
    let fault = |words: &str| with_secret(&sandbox.secret("faults"), words);
    let log_in = |port: &str| {
        let login = Credentials::new(port, &sandbox.secret(&format!("user {port}"))).unwrap();
        Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0).unwrap()
    };
    let (mut user, mut other) = (log_in("USER"), log_in("USR2"));
    must_say(&fails(&mut with_secret("GUESS", "cut USER")), &["wrong secret"]);

    // The feed is quiet once the subscriber has seen the first order.
    let mut order = FeedOrder::new(false);
    let mut hear = |wanted: &dyn Fn(FeedItem<'_>) -> Option<u64>| {
        wait_for("the feed has it", || {
            let mut found = None;
            while let Some(datagram) = feed.receive(Duration::from_millis(10)).unwrap() {
                order.take(datagram, |item| found = found.or(wanted(item)));
                if found.is_some() {
                    break;
                }
            }
            found
        })
    };
    user.bids(100, "GLAS", "84.00");
    hear(&|item| matches!(item, FeedItem::Message { message: [b'A', ..], .. }).then_some(0));
    succeeds(&mut fault("drop 1"));
    user.bids(100, "GLAS", "83.00");
    assert_eq!(
        hear(&|item| if let FeedItem::Gap { count, .. } = item { Some(count) } else { None }),
        1
    );

    other.offers(10, "GLAS", "84.00");
    assert!(user.hears().starts_with("executed #1 10"));
    let trade = hear(&|item| match item {
        FeedItem::Message { message, .. } => match Message::parse(message) {
            Ok(Message::OrderExecuted(executed)) => Some(executed.match_number.get()),
            _ => None,
        },
        _ => None,
    });
    succeeds(&mut fault(&format!("bust {trade}")));
    assert!(user.hears().starts_with("broken"));

    succeeds(&mut fault("halt salt"));
    user.buys(1, "SALT", "21.00");
    assert_eq!(user.hears(), "rejected #3 0x07");
    succeeds(&mut fault("resume SALT"));
    user.bids(1, "SALT", "21.00");
    must_say(&fails(&mut fault("halt NOSUCH")), &["rialto: "]);

    succeeds(&mut fault("phase closed silk"));
    user.buys(1, "SILK", "130.00");
    assert_eq!(user.hears(), "rejected #5 0x2E");
    must_say(&fails(&mut fault("phase closed SILK")), &["SILK is already in the phase closed"]);
    succeeds(&mut fault("open"));

    succeeds(&mut fault("delay user 200"));
    let start = Instant::now();
    user.bids(1, "SILK", "130.00");
    assert!((Duration::from_millis(200)..SOON).contains(&start.elapsed()));

    succeeds(&mut fault("cut USER"));
    user.must_be_disconnected();
    must_say(&fails(&mut fault("cut WEB")), &["WEB is not connected"]);
    log_in("USER");
    stop(sandbox);
}

#[test]
fn the_client_sends_a_lost_order_again_over_ufo() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "0"]));
    let mut client = rialto();
    client.args(["client", "--protocol", "ufo", "--user", "USER"]);
    client.args(["--sequence", "0", "--first-ref", "1", "--decimals", "4"]);
    client.args(["--connect", &format!("{}:9001", place.host)]);
    client.env("RIALTO_SECRET", sandbox.secret("user USER"));
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut output = BufReader::new(client.stdout.take().unwrap());
    let mut said = String::new();
    output.read_line(&mut said).unwrap();
    must_say(&said, &["logged in"]);

    let mut fault = rialto();
    fault.args(["sandbox", "fault", "--connect", &format!("{}:9009", place.host)]);
    succeeds(fault.args(["--secret", &sandbox.secret("faults"), "drop-requests", "USER", "1"]));
    writeln!(client.stdin.take().unwrap(), "buy 100 GLAS 84.00").unwrap();

    output.read_to_string(&mut said).unwrap();
    assert_eq!(said.matches("accepted").count(), 1, "{said}");
    assert!(client.wait().unwrap().success(), "{said}");
    stop(sandbox);
}

/// Runs a file of tests that start their own sandboxes.
fn pytest(file: &str) {
    let place = Place::new();
    let mut python = within(&place, rialto_harness::python());
    python.env("RIALTO_PROGRAM", rialto().get_program()).env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1");
    succeeds(python.args(["-m", "pytest", "-p", "no:cacheprovider", &format!("{ROOT}/{file}")]));
}

#[test]
fn the_example_suite_of_a_bot_passes() {
    pytest("examples/bot/test_bot.py");
}

#[test]
fn python_starts_sandboxes_as_fixtures() {
    pytest("tests/programs/python/fixture.py");
}

#[test]
fn brokers_over_ufo_and_ouch_42_rehearse_the_faults() {
    pytest("tests/programs/python/rehearsal.py");
}

#[test]
fn python_has_drop_copy_mass_cancel_parked_orders_and_lists_of_addresses() {
    pytest("tests/programs/python/brokerage.py");
}

#[test]
fn threads_share_a_python_venue() {
    pytest("tests/programs/python/threads.py");
}

#[test]
fn the_demos_traders_fill_the_books() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "2000"]));
    eventually("a book has twenty levels on each side", || {
        let mut levels = std::collections::HashSet::new();
        let read =
            read_snapshot((place.host, 9_102).into(), |message| match Message::parse(message) {
                Ok(Message::AddOrder(add)) if add.symbol.text() == "GLAS" => {
                    levels.insert((add.side, add.price.get()));
                }
                _ => {}
            });
        read.is_ok()
            && b"BS".iter().all(|side| levels.iter().filter(|level| level.0 == *side).count() >= 20)
    });
    stop(sandbox);
}

#[test]
fn the_traders_return_on_the_next_day() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--dir", "exchange"]));
    let operate = |words: &str| {
        let mut command = rialto();
        command.current_dir(place.directory.join("exchange")).args(["market", words]);
        succeeds(command.args([
            "--config",
            "node.toml",
            "--port",
            "OPER01",
            "--secrets",
            "secrets",
        ]));
    };
    operate("day-end");
    operate("day-start");
    let login = Credentials::new("USER", &sandbox.secret("user USER")).unwrap();
    let user = Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0);
    let mut user = user.unwrap();
    user.bids(1, "GLAS", "99.00");
    must_say(&user.hears(), &["executed #1 1"]);
    stop(sandbox);
}

#[test]
fn a_record_can_be_the_flow() {
    let place = Place::new();
    let arguments = ["--replay", MESSAGES, "--speed", "max", "--dir", "exchange"];
    let mut sandbox = Started::new(&mut place.command("sandbox", &arguments));
    assert!(sandbox.next_line().starts_with("played 8 messages"));
    stop(sandbox);
    assert_eq!(place.books(), ["ACME B 249900 70", "ACME S 250200 60"]);
}

#[test]
fn a_start_in_memory_removes_the_files_of_a_killed_sandbox_and_of_no_other() {
    let (memory, places) = (Scratch::in_memory(), [Place::new(), Place::new(), Place::new()]);
    let start = |place: &Place| {
        let sandbox =
            Started::new(place.command("sandbox", &["--rate", "0"]).env("TMPDIR", &*memory));
        let files = PathBuf::from(sandbox.secret("  files"));
        assert!(files.starts_with(&memory));
        let control = Config::load(&files.join("node.toml")).unwrap().control().directory.clone();
        (sandbox, [files, control])
    };
    let ((living, kept), (mut killed, left)) = (start(&places[0]), start(&places[1]));
    let copy = memory.join("rialto-copy");
    fs::create_dir(&copy).unwrap();
    fs::copy(left[0].join(".lock"), copy.join(".lock")).unwrap();
    killed.process.kill().unwrap();
    killed.process.wait().unwrap();
    assert!(left[0].exists());

    succeeds(places[2].command("replay", &[MESSAGES, "--speed", "max"]).env("TMPDIR", &*memory));
    assert_eq!(left.map(|path| path.exists()), [false; 2]);
    assert!(kept.iter().chain([&copy]).all(|path| path.exists()));
    stop(living);
    assert_eq!(kept.map(|path| path.exists()), [false; 2]);
}

#[test]
fn rialto_alone_is_a_venue_that_trades() {
    let place = Place::new();
    let program = place.directory.join("rialto");
    fs::hard_link(env!("CARGO_BIN_EXE_rialto"), &program).unwrap();
    let mut command = Command::new(program);
    command.args(["sandbox", "--listen", &place.host.to_string(), "--feed", &place.feed, "--dir"]);
    let sandbox = Started::new(command.arg(place.directory.join("exchange")));
    let login = Credentials::new("USER", &sandbox.secret("user USER")).unwrap();
    let user = Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0);
    user.unwrap().bids(1, "GLAS", "80.00");
    // Only a venue takes commands without a port's secret.
    let config = place.directory.join("exchange/node.toml");
    succeeds(rialto().args(["market", "halt", "--symbol", "SALT", "--config"]).arg(config));
    stop(sandbox);
}

#[test]
fn the_node_supervises_the_companions_and_faults_reach_the_api() {
    let place = Place::new();
    let (host, files) = (place.host.to_string(), place.directory.join("exchange"));
    let mut command = rialto();
    command.args(["sandbox", "--rate", "0", "--listen", &host, "--feed", &place.feed, "--dir"]);
    let sandbox = Started::new(command.arg(&files));
    must_say(&sandbox.secret("  page"), &["/sign-in?token="]);
    let read = |name: &str| fs::read_to_string(files.join(name)).unwrap();
    must_say(&read("keys.toml"), &[&sandbox.secret("  REST")]);
    must_say(&read("secrets"), &[&sandbox.secret("  FIX"), "WEB"]);
    let mut desk = rialto();
    desk.current_dir(&files).env("RIALTO_CONFIG", "node.toml");
    succeeds(desk.args(["desk", "actions", "--secret", "staff/admin1.secret"]));

    kill_api_server(sandbox.process.id());
    eventually("the API server runs again", || read("node.log").matches("/sign-in?").count() == 2);
    let mut cut = rialto();
    cut.args(["sandbox", "fault", "--connect", &format!("{host}:9009")]);
    cut.args(["--secret", &sandbox.secret("  faults"), "cut", "WEB"]);
    eventually("it trades through the proxy", || rialto_harness::run(&mut cut).0);
    stop(sandbox);
}

#[test]
fn the_api_server_follows_a_file_of_keys_that_is_replaced_extended_or_removed() {
    let place = Place::new();
    let (host, files) = (place.host.to_string(), place.directory.join("exchange"));
    let mut command = rialto();
    command.args(["sandbox", "--rate", "0", "--listen", &host, "--feed", &place.feed, "--dir"]);
    let sandbox = Started::new(command.arg(&files));
    let (keys, new) = (files.join("keys.toml"), files.join("keys.new"));
    let table: toml::Table = fs::read_to_string(&keys).unwrap().parse().unwrap();
    let account = table["key"][0]["account"].to_string();
    let add_key = |file: &PathBuf| {
        succeeds(rialto().args(["api", "key", "--account", &account, "--keys"]).arg(file))
    };
    let verdict = |key: &str| {
        let script = "import rialto, sys\n\
            rest = dict(url=sys.argv[1], key=sys.argv[3], secret=sys.argv[5])\n\
            try: rialto.Rest({'rest': rest}).get('/v1/account'); print('valid')\n\
            except rialto.RestError as error: print(error.status)";
        let mut python = Command::new("python3");
        python.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/client/python"));
        python.args(["-Bc", script, &format!("http://{host}:8080")]).args(key.split_whitespace());
        succeeds(&mut python).trim().to_owned()
    };
    let first = add_key(&keys);
    eventually("an added key is valid", || verdict(&first) == "valid");
    let second = add_key(&new);
    fs::rename(new, &keys).unwrap();
    eventually("the new file's key is valid", || verdict(&second) == "valid");
    assert_eq!(verdict(&first), "401");
    let third = add_key(&keys);
    eventually("a key added to the new file is valid", || verdict(&third) == "valid");
    fs::remove_file(keys).unwrap();
    eventually("all keys end with the file", || verdict(&third) == "401");
    stop(sandbox);
}

/// Kills the API server among the descendants of a process.
pub(crate) fn kill_api_server(process: u32) {
    let is_server = |id: &u32| thread(*id, *id).is_some_and(|main| main.name == "rialto-api");
    for server in family(process).into_iter().filter(is_server) {
        rialto_harness::signal(server, "KILL");
    }
}
