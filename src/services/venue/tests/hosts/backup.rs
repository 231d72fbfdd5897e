//! `rialto backup` and `rialto restore`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_config::venue::{Endpoint, Program};
use rialto_event_store::manifest::sessions;
use rialto_event_store::{Identity, LogKind, Options, Writer};
use rialto_harness::{
    Broker, Logs, Node, Outcome as _, Setup, Venue, VenuePlan, eventually, fails, must_say, rialto,
    succeeds, wait_for,
};
use rialto_protocol::types::{Cause, FrameKind, Line, Nanos};
use rusqlite::Connection;

/// Runs an operator's command until it says these words: hosts follow their leader with a delay.
#[track_caller]
fn says(venue: &Venue, host: u32, command: &str, words: &str) {
    let command: Vec<_> = command.split(' ').collect();
    eventually(words, || venue.run(host, &command).1.contains(words));
}

/// Account 1001 of ALFA01 sells to BETA01. Returns the session, after both have heard of the trade.
fn trade(venue: &Venue, price: &str) -> String {
    let (mut alfa, mut beta) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    // Above the numbers of earlier calls, which have lower prices.
    alfa.next_ref = price.replace('.', "").parse().unwrap();
    beta.next_ref = alfa.next_ref;
    alfa.sells(10, "ACME", price);
    beta.buys(10, "ACME", price);
    for broker in [&mut alfa, &mut beta] {
        while !broker.hears().starts_with("executed") {}
    }
    alfa.client.session().to_string()
}

fn back_up(venue: &Venue, host: u32) -> PathBuf {
    let backup = venue.folder.join("backup");
    succeeds(venue.command(host, &["backup"]).arg(&backup));
    backup
}

fn restore(backup: &Path, to: &Path) -> Command {
    let mut command = rialto();
    command.arg("restore").arg(backup).arg("--directory").arg(to);
    command
}

fn identity(venue: &Venue, host: u32) -> Identity {
    Identity::read(&venue.config(host).control().directory).unwrap().unwrap()
}

fn reopen(venue: &Venue, host: u32) {
    eventually("all is blocked", || venue.counter(host, "exchange.blocked") == Some(7));
    says(venue, host, "restore --release all --auction-ms 1", "market: ");
    eventually("all is released", || venue.counter(host, "exchange.blocked") == Some(0));
}

#[test]
fn the_password_of_a_database_is_in_the_file_of_keys_and_returns_with_a_restore() {
    const URL: &str = "postgres://desk@127.0.0.1:1/kyc?password=hunter2";
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let [earlier, backup, keys] = ["earlier", "backup", "keys"].map(|it| venue.folder.file(it));
    venue.run(1, &["backup", &earlier, "--keys", &keys]).must_succeed();
    venue.configure(1, &format!("venue.applications = '{URL}'"));
    // A nightly backup goes on with its file of keys, which still opens the earlier backup.
    venue.run(1, &["backup", &backup, "--keys", &keys]).must_succeed();
    venue.run(1, &["backup", &earlier, "--verify", "--keys", &keys]).must_succeed();
    let copy = fs::read_to_string(Path::new(&backup).join("node.toml")).unwrap();
    assert!(copy.contains("127.0.0.1:1/kyc") && !copy.contains("hunter2"), "{copy}");
    assert_eq!(fs::metadata(&keys).unwrap().mode() & 0o777, 0o600);

    venue.wipe(1);
    succeeds(restore(Path::new(&backup), &venue.directory(1)).args(["--keys", &keys]));
    must_say(&fs::read_to_string(venue.config_file(1)).unwrap(), &[URL]);
}

#[test]
fn a_lone_host_comes_back_from_its_backup_halted_and_under_a_new_session() {
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let applications = venue.config(1).venue().unwrap().applications.clone().unwrap();
    fs::create_dir_all(Path::new(&applications).parent().unwrap()).unwrap();
    // Its row is only in the write-ahead log, which a copy of the file would miss.
    let open = Connection::open(&applications).unwrap();
    open.execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 4711 AS n").unwrap();
    let (session, founded) = (trade(&venue, "25.03"), identity(&venue, 1));
    let backup = back_up(&venue, 1);
    eventually("the backup is recorded", || venue.counter(1, "exchange.backup_ns") > Some(0));
    trade(&venue, "25.07");
    drop(open);
    venue.wipe(1);

    let said = succeeds(&mut restore(&backup, &venue.directory(1)));
    must_say(&said, &["The last command is of", "revocations of API keys", "--release all"]);
    let restored = identity(&venue, 1);
    assert!(restored.exchange == founded.exchange && restored.generation > 0, "{restored}");
    let kept = Connection::open(&applications).unwrap();
    assert_eq!(kept.query_row("SELECT n FROM t", [], |row| row.get::<_, i64>(0)), Ok(4711));
    venue.start_host(1);
    venue.await_ready(1);
    let shown = venue.run(1, &["market", "show"]).must_succeed();
    assert!(shown.contains("25.03") && !shown.contains("25.07"), "{shown}");
    let mut alfa = venue.broker("ALFA01");
    alfa.buys(1, "ACME", "25.00");
    assert!(alfa.hears().starts_with("rejected"));
    drop(alfa);
    let deposit = ["market", "deposit", "1001", "5", "ACME", "--reference", "99"];
    let mut of_a_port = venue.command(1, &deposit);
    fails(of_a_port.args(["--port", "OPER01", "--secrets"]).arg(venue.secrets()));
    says(&venue, 1, &deposit.join(" "), "ACME");

    venue.run(1, &["restore", "--release", "market", "--keep", "NONE"]).must_fail_with("--keep");
    reopen(&venue, 1);
    assert!(trade(&venue, "25.09") > session);
}

#[test]
fn a_lone_host_that_serves_at_its_own_address_becomes_a_cluster() {
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[]));
    assert!(venue.config(1).venue().unwrap().address.is_some());
    let backup = back_up(&venue, 1);
    let hosts = [1, 2, 3].map(|host| venue.ip(host).to_string());
    venue.wipe(1);
    let to = venue.directory(1);
    let mut at_a_host = restore(&backup, &to);
    at_a_host.args(["--hosts", &hosts.join(","), "--address", &hosts[0]]);
    must_say(&fails(&mut at_a_host), &["must not be the address of a host"]);

    let said = succeeds(restore(&backup, &to).args(["--hosts", &hosts.join(",")]));
    must_say(&said, &["3.token", "no service address", "Keep the lost hosts stopped"]);
    assert_eq!(venue.config(1).cluster().unwrap().peers.len(), 3);
}

#[test]
fn a_damaged_or_partial_backup_foreign_keys_and_a_used_host_change_nothing() {
    let [venue, other] = [(); 2].map(|()| Venue::start(&VenuePlan::new(1).only(&[])));
    let (backup, foreign) = (back_up(&venue, 1), back_up(&other, 1).with_extension("keys"));
    let to = venue.folder.join("new");
    let verify = || rialto_harness::run(rialto().arg("backup").arg(&backup).arg("--verify"));
    let refused = |words: &str| {
        verify().must_fail_with(words);
        must_say(&fails(&mut restore(&backup, &to)), &[words]);
    };
    for name in ["commands.log", "events.log", "node.toml"] {
        let (path, whole) = (backup.join(name), fs::read(backup.join(name)).unwrap());
        let mut changed = whole.clone();
        changed[whole.len() / 2] ^= 1;
        fs::write(&path, changed).unwrap();
        refused(&format!("{name} does not match its checksum"));
        fs::write(&path, &whole[..whole.len() - 1]).unwrap();
        refused(&format!("{name} has only"));
        fs::remove_file(&path).unwrap();
        refused(&format!("damaged: {name}"));
        fs::write(&path, whole).unwrap();
    }
    // A backup that is killed has not written its manifest yet.
    fs::rename(backup.join("backup.json"), venue.folder.join("aside")).unwrap();
    refused("not finished");
    fs::rename(venue.folder.join("aside"), backup.join("backup.json")).unwrap();
    verify().must_succeed();

    must_say(&fails(restore(&backup, &to).arg("--keys").arg(&foreign)), &["another backup"]);
    must_say(&fails(restore(&backup, &to).args(["--hosts", "127.0.0.8,127.0.0.9"])), &["members"]);
    assert!(!to.exists());
    must_say(&fails(&mut restore(&backup, &venue.directory(1))), &["set up already"]);
    venue.run(1, &["restore", "--from-log"]).must_fail_with("stop it first");
    must_say(&fails(venue.command(1, &["backup"]).arg(&backup)), &["is not empty"]);
    venue.run(1, &["backup", "s3://bucket/monday"]).must_fail_with("is a URL");
    let mut over_keys = venue.command(1, &["backup"]);
    must_say(&fails(over_keys.arg(&to).arg("--keys").arg(&foreign)), &["today's keys"]);
    assert!(!to.exists());
    trade(&venue, "25.03");
}

#[test]
fn a_cluster_is_restored_from_a_followers_backup_and_refuses_a_host_of_the_lost_history() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Reporter]));
    let session = trade(&venue, "25.03");
    says(&venue, 2, "market show", "25.03");
    let backup = back_up(&venue, 2);
    trade(&venue, "25.07");
    says(&venue, 3, "market show", "25.07");
    venue.wipe(1);
    venue.wipe(2);
    let hosts = [1, 2, 3].map(|host| venue.ip(host).to_string()).join(",");
    let to = venue.directory(1);
    let said = fails(restore(&backup, &to).args(["--hosts", &hosts]));
    must_say(&said, &["host 3 answers with a log"]);
    assert!(!to.exists());

    venue.kill(3);
    must_say(&succeeds(restore(&backup, &to).args(["--hosts", &hosts])), &["rialto join"]);
    venue.start_host(1);
    venue.start_host(3);
    for (host, other) in [(1, 3), (3, 1)] {
        let words = format!("host {other} has another history");
        eventually(&words, || venue.log_text(host).contains(&words));
    }
    venue.kill(3);
    venue.join(2);
    venue.start_host(2);
    venue.await_ready(2);
    reopen(&venue, 2);
    assert!(trade(&venue, "25.09") > session);
    assert_eq!(identity(&venue, 2), identity(&venue, 1));
    // The restore has ended a day within a frame, and a frame without commands follows that one.
    eventually("the day is reconciled", || venue.counter(2, "health.reconciled_s") > Some(0));
    assert_eq!(venue.counter(2, "health.reconcile_failing_s"), Some(0));
}

#[test]
fn an_observer_takes_over_for_a_lost_site_with_other_hosts() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let port = venue.address(1, Endpoint::Cluster).port();
    let (observer, token) = (format!("4@{}:{port}", venue.ip(4)), venue.folder.file("added"));
    says(&venue, 1, &format!("cluster add {observer} --learner --token {token}"), "host 4");
    venue.join(4);
    venue.start_host(4);
    let session = trade(&venue, "25.03");
    says(&venue, 4, "market show", "25.03");
    venue.stop(4);
    let hosts = [4, 5, 6].map(|host| venue.ip(host).to_string()).join(",");
    let take_over = ["restore", "--from-log", "--hosts", &hosts];
    venue.run(4, &take_over).must_fail_with("answers with a log");
    (1..=3).for_each(|host| venue.wipe(host));

    venue.run(4, &take_over).must_succeed();
    assert_eq!(venue.config(4).node().id, 1);
    venue.start_host(4);
    let first = venue.address(4, Endpoint::Cluster);
    wait_for("the link listens", || std::net::TcpStream::connect(first).ok());
    let mut join = rialto();
    join.args(["join", &first.to_string(), "--directory"]).arg(venue.directory(5));
    succeeds(join.arg("--token").arg(venue.directory(4).join("tokens/2.token")));
    venue.start_host(5);
    venue.await_ready(5);
    says(&venue, 5, "market show", "25.03");
    reopen(&venue, 5);
    assert!(trade(&venue, "25.09") > session);
}

#[test]
fn a_day_goes_on_without_the_command_that_stops_its_engine() {
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let session = trade(&venue, "25.03");
    venue.stop(1);
    // A command of no known kind stands for one that meets a defect.
    let logs = venue.config(1).logs().clone();
    let options = Options::new(LogKind::Commands, logs.command_segment_bytes);
    let mut log = Writer::open(&logs.commands(), options).unwrap().0;
    let (last, mut fatal) = (*log.chain(), Line::ZERO);
    fatal.0[..2].copy_from_slice(&[u8::MAX, 1]);
    let cause = Cause { index: last.index + 1, term: last.term, time: last.time.after(Nanos(1)) };
    log.seal(FrameKind::Normal, cause, 1, &[fatal]).unwrap();
    log.commit(log.chain().end);
    drop(log);
    let command = last.next_sequence.to_string();
    venue.run(1, &["run"]).must_fail_with(&format!("command {command}"));

    let restore = |command| venue.run(1, &["restore", "--from-log", "--before", command]);
    restore("2").must_fail_with("has applied command 2");
    restore("999999").must_fail_with("999999");
    restore(&command).must_succeed();
    venue.open(1, &[]).unwrap();
    says(&venue, 1, "market show", "25.03");
    reopen(&venue, 1);
    assert!(trade(&venue, "25.09") > session);
}

#[test]
fn a_gateway_with_the_files_of_another_exchange_stops_and_the_node_trades() {
    let mut venue = Venue::prepare(&VenuePlan::new(1).only(&[Program::Fix]));
    let other = Identity::generate().unwrap();
    other.claim(&venue.config(1).venue().unwrap().state(Program::Fix)).unwrap();
    venue.start_host(1);
    let ours = identity(&venue, 1).exchange;
    let words = format!("exchange {}, but the logs are of exchange {ours}", other.exchange);
    eventually(&words, || venue.log_text(1).contains(&words));
    trade(&venue, "25.03");
}

#[test]
fn a_founder_that_is_restarted_before_its_quorum_still_founds() {
    let mut venue = Venue::prepare(&VenuePlan::new(3).only(&[]));
    venue.start_host(1);
    eventually("it has a log", || venue.counter(1, "replica.committed_index") > Some(0));
    venue.kill(1);
    venue.start_host(1);
    eventually("it runs", || venue.counter(1, "replica.host") == Some(1));
    venue.join(2);
    venue.start_host(2);
    trade(&venue, "25.03");
}

#[test]
fn a_founder_that_is_restarted_between_the_second_and_third_of_five_hosts_still_founds() {
    let mut venue = Venue::prepare(&VenuePlan::new(5).only(&[]));
    let join = |venue: &mut Venue, host| {
        eventually("it leads", || venue.counter(1, "replica.elected") == Some(1));
        venue.join(host);
        venue.start_host(host);
    };
    venue.start_host(1);
    join(&mut venue, 2);
    eventually("it has the log", || venue.counter(2, "replica.learners") == Some(1));
    venue.kill(1);
    venue.start_host(1);
    join(&mut venue, 3);
    trade(&venue, "25.03");
}

#[test]
fn a_daily_backup_copies_only_what_is_new_and_is_whole_without_the_others() {
    let retention = "keep = 'needed'";
    let setup = Setup { segment_mib: 1, snapshot_every: 3_000, retention, ..Setup::default() };
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..setup });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let (disk, config) = (node.site.disk.join(""), node.site.config());
    let run = |words: &[&str]| {
        rialto_harness::run(rialto().current_dir(&disk).args(words).arg("--config").arg(&config))
    };
    let parts = |backup: &str| {
        let files = fs::read_dir(disk.join(backup)).unwrap().flatten();
        let parts = files.filter(|it| it.file_name().to_string_lossy().starts_with("commands.log"));
        parts.map(|it| it.metadata().unwrap().ino()).collect::<Vec<_>>()
    };
    let mut earlier = Vec::new();
    // Until the first part begins before the log.
    eventually("the first segment is retired", || {
        let is_retired = node.site.commands().join("beginning").exists();
        for _ in 0..700 {
            alfa.buys(1, "NONE", "1.00");
        }
        (0..700).for_each(|_| drop(alfa.hears()));
        drop(fs::remove_dir_all(disk.join("backup")));
        eventually("a snapshot is usable", || run(&["backup", "backup", "--days", "days"]).0);
        let earlier = std::mem::replace(&mut earlier, parts("backup"));
        assert_eq!(parts("backup").iter().filter(|it| !earlier.contains(it)).count(), 1);
        is_retired
    });
    assert!(earlier.len() > 1);
    node.kill9();
    for lost in [&node.site.logs, &disk.join("control"), &disk.join("days")] {
        fs::remove_dir_all(lost).unwrap();
    }
    run(&["restore", "backup"]).must_succeed();
    node.start_again();
    node.market(&["resume"]).must_succeed();
}

#[test]
fn a_backup_of_a_later_day_has_the_market_of_the_first() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let file = venue.directory(1).join("market.toml");
    let written = fs::read_to_string(&file).unwrap();
    let backed_up = |on_the_host: &str| {
        fs::write(&file, on_the_host).unwrap();
        drop(fs::remove_dir_all(venue.folder.join("backup")));
        fs::read_to_string(back_up(&venue, 1).join("market.toml")).unwrap()
    };
    trade(&venue, "25.03");
    let logged = backed_up("");
    must_say(&logged, &["ALFA01", "ACME"]);
    (0..3).for_each(|_| venue.next_day());
    assert_eq!([backed_up(""), backed_up(&written)], [logged, written]);
}

#[test]
fn a_backup_links_nothing_of_another_history() {
    let venues = [1, 1].map(|hosts| Venue::start(&VenuePlan::new(hosts).only(&[])));
    let days = venues[0].path("days");
    // Its log is the longer one.
    trade(&venues[1], "25.03");
    for (venue, candles) in venues.iter().zip(["ours", "also"]) {
        let folder = venue.directory(1).join("api/candles");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("2611230001.candles"), candles).unwrap();
        let [first, second] = ["first", "second"].map(|name| {
            succeeds(&mut venue.command(1, &["backup", &venue.path(name), "--days", &days]));
            let file = Path::new(&venue.path(name)).join("candles/candles/2611230001.candles");
            assert_eq!(fs::read_to_string(&file).unwrap(), candles);
            file.metadata().unwrap().ino()
        });
        assert_eq!(first, second);
        let said = succeeds(rialto().args(["restore", &venue.path("second"), "--drill"]));
        must_say(&said, &["has passed"]);
    }
    let unneeded = fs::read_dir(venues[0].path("second")).unwrap().flatten();
    fs::remove_dir_all(venues[0].path("first")).unwrap();
    assert!(unneeded.map(|it| it.metadata().unwrap()).all(|it| it.is_dir() || it.nlink() == 1));
}

#[test]
fn the_copies_get_no_restored_day_until_the_lost_one_is_moved_away() {
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[Program::Days]));
    let (copies, earlier) = (venue.folder.join("days"), back_up(&venue, 1));
    let ends_day = |venue: &Venue, days| {
        venue.operate(&["day-end"]);
        eventually("the day is archived", || {
            sessions(&venue.directory(1).join("archive")).is_ok_and(|all| all.len() == days)
        });
    };
    let daily = |venue: &Venue, name| {
        venue.run(1, &["backup", &venue.folder.file(name), "--days", &venue.folder.file("days")])
    };
    trade(&venue, "25.03");
    ends_day(&venue, 1);
    daily(&venue, "lost").must_succeed();
    venue.wipe(1);
    succeeds(&mut restore(&earlier, &venue.directory(1)));
    venue.start_host(1);
    venue.await_ready(1);
    reopen(&venue, 1);
    ends_day(&venue, 2);

    daily(&venue, "new").must_fail_with("move it and all later days");
    let [(_, lost)] = sessions(&copies).unwrap().try_into().unwrap();
    fs::rename(lost, venue.folder.join("kept")).unwrap();
    daily(&venue, "new").must_succeed();
    assert_eq!(sessions(&copies).unwrap().len(), 2);
    succeeds(rialto().args(["archive", "verify"]).arg(&copies));

    let file = sessions(&copies).unwrap()[0].1.join("events-0000.frames.zst");
    fs::write(&file, fs::read(&file).unwrap().iter().map(|byte| !byte).collect::<Vec<_>>())
        .unwrap();
    daily(&venue, "damaged").must_fail_with("events-0000.frames.zst is damaged");
}

#[test]
fn a_node_without_a_venue_whose_first_commands_were_retired_is_restored_from_a_snapshot() {
    let retention = "keep = 'needed'";
    let setup = Setup { segment_mib: 1, snapshot_every: 500, retention, ..Setup::default() };
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..setup });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let session = alfa.client.session();
    eventually("the first segment is retired", || {
        for _ in 0..500 {
            alfa.buys(1, "NONE", "1.00");
        }
        (0..500).for_each(|_| drop(alfa.hears()));
        node.site.commands().join("beginning").exists()
    });
    let (backup, config) = (node.site.disk.join("backup"), node.site.config());
    let with_config = |verb: &str| {
        rialto_harness::run(rialto().arg(verb).arg(&backup).arg("--config").arg(&config))
    };
    eventually("a snapshot is usable", || with_config("backup").0);
    node.kill9();
    with_config("restore").must_fail_with("has data already");
    fs::remove_dir_all(&node.site.logs).unwrap();
    fs::remove_dir_all(node.site.disk.join("control")).unwrap();
    must_say(&with_config("restore").must_succeed(), &["rialto market resume"]);
    node.start_again();
    node.market(&["resume"]).must_succeed();
    assert!(Broker::login(&node, "ALFA01").client.session() > session);
}

#[test]
fn beside_a_living_venue_a_restore_is_refused_and_a_drill_passes() {
    let venue = Venue::start(&VenuePlan::new(3).only(&[Program::Link]));
    let (session, backup) = (trade(&venue, "25.03"), back_up(&venue, 1));
    let (to, spare) = (venue.folder.join("spare"), venue.ip(4).to_string());
    must_say(&fails(restore(&backup, &to).args(["--hosts", &spare])), &["answers", "--drill"]);
    assert!(!to.exists());
    fs::create_dir(&to).unwrap();
    let said = succeeds(rialto().arg("restore").arg(&backup).arg("--drill").env("TMPDIR", &to));
    must_say(&said, &["served on loopback", "has passed"]);
    assert_eq!(fs::read_dir(&to).unwrap().count(), 0);
    assert_eq!(trade(&venue, "25.07"), session);
}

#[test]
fn no_leader_serves_while_another_program_answers_at_its_address() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Link]));
    (1..=3).for_each(|host| venue.stop(host));
    let other = std::net::TcpListener::bind(venue.public(Endpoint::OrderEntry)).unwrap();
    (1..=3).for_each(|host| venue.start_host(host));
    eventually("the doctor names it", || {
        (1..=3).any(|host| venue.run(host, &["doctor"]).1.contains("another venue answers"))
    });
    assert!((1..=3).all(|host| venue.counter(host, "replica.leads").unwrap_or(0) == 0));
    drop(other);
    (1..=3).for_each(|host| venue.stop(host));
    (1..=3).for_each(|host| venue.start_host(host));
    trade(&venue, "25.03");
}

#[test]
fn a_changed_file_and_a_missing_day_of_the_archive_fail_every_check() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Days]));
    for step in ["day-end", "day-start"].repeat(3) {
        venue.run(1, &["market", step]).must_succeed();
    }
    let archive = venue.config(1).venue().unwrap().archive.clone();
    let days = || rialto_event_store::manifest::manifests(&archive).unwrap_or_default();
    eventually("three days are archived", || days().len() == 3);
    let mut days = days();
    days.sort();
    let second = days[1].0.parent().unwrap();
    let checks = |name: &str| {
        let backup = venue.folder.file(name);
        let commands = [
            &["archive", "verify", archive.to_str().unwrap()][..],
            &["backup", &backup],
            &["backup", &backup, "--verify"],
            &["restore", &backup, "--drill"],
        ];
        commands.map(|command| venue.run(1, command).0)
    };
    assert_eq!(checks("whole"), [true; 4]);
    let file = &rialto_day_archive::Manifest::read(second).unwrap().unwrap().files[0];
    fs::write(second.join(&file.name), "changed").unwrap();
    assert_eq!(checks("changed"), [false; 4]);
    fs::remove_dir_all(second).unwrap();
    assert_eq!(checks("missing"), [false; 4]);
}
