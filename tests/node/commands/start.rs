//! Errors that prevent a start name the file, the key and the rule, before the node creates
//! anything.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use rialto::event_store::{ControlFile, LogKind, Options, Writer};
use rialto::types::command::{CommandHeader, TermStart};
use rialto::types::event::Event;
use rialto::types::{Cause, FrameKind, Nanos, Record as _, Side};
use rialto_harness::{
    Broker, Logs, Node, Setup, Site, Small, eventually, fails, must_say, order, rialto, succeeds,
};

use crate::replay::{read_log, stop_and_replay};
use crate::sessions::raw::{Raw, enter_packet};

/// Checks that the command fails with all these words in its error, and leaves no files.
#[track_caller]
fn fails_before_anything_starts(site: &Site, command: &mut Command, words: &[&str]) {
    must_say(&fails(command), words);
    assert!(!site.logs.exists() && !site.disk.join("control").exists());
    assert!(!site.secrets().exists());
}

#[test]
fn an_error_in_the_configuration_names_file_key_and_rule() {
    let site = Site::new(&Setup::default());
    let good = fs::read_to_string(site.config()).unwrap();
    let file = site.config().display().to_string();
    let cases = [
        ("backend = \"kernel\"", "backend = \"carrier pigeon\"", "order_entry.backend", "must be"),
        ("id = 1", "id = 0", "node.id", "must be at least 1"),
        ("command_segment_mib = 4", "command_segment_mib = 3", "logs.command_segment_mib", "power"),
        ("group = \"239", "group = \"139", "feed.group", "must be a multicast address"),
        ("orders = 65536", "orders = 1", "capacity.orders", "must be in"),
        ("\"engine\", ", "", "placement", "engine"),
        ("name = \"test\"", "name = \"test\"\nnmae = \"tset\"", "nmae", "unknown field"),
        ("[feed]", "[fede]", "fede", "unknown field"),
    ];
    for (what, by, key, rule) in cases {
        let broken = good.replace(what, by);
        assert_ne!(broken, good, "{what} is not in the configuration");
        fs::write(site.config(), broken).unwrap();
        fails_before_anything_starts(&site, &mut site.command(), &[&file, key, rule]);
        let mut check = rialto();
        check.args(["config", "check"]).arg(site.config());
        fails_before_anything_starts(&site, &mut check, &[&file, key, rule]);
    }
    fs::remove_file(site.config()).unwrap();
    fails_before_anything_starts(&site, &mut site.command(), &[&file, "No such file"]);
}

#[test]
fn an_error_in_the_market_file_names_file_key_and_rule() {
    let site = Site::new(&Setup::default());
    let good = fs::read_to_string(site.market()).unwrap();
    let file = site.market().display().to_string();
    let cases = [
        ("tick_size = \"0.01\"", "tick_size = \"0\"", "tick_size", "must"),
        ("currency = \"USD\"", "currency = \"EUR\"", "currency", "EUR"),
        ("default_account = 1001", "default_account = 9999", "default_account", "9999"),
        ("name = \"ALFA02\"", "name = \"ALFA01\"", "name", "ALFA01"),
        ("status = \"approved\"", "status = \"rich\"", "rich", "approved"),
        ("name = \"ALFA01\"", "name = \"ALFA0001\"", "name", "ALFA0001"),
    ];
    for (what, by, key, rule) in cases {
        let broken = good.replacen(what, by, 1);
        assert_ne!(broken, good, "{what} is not in the market");
        fs::write(site.market(), broken).unwrap();
        fails_before_anything_starts(&site, &mut site.command(), &[&file, key, rule]);
    }
}

#[test]
fn an_empty_log_requires_a_market() {
    let site = Site::new(&Setup::default());
    let mut without_market = rialto();
    without_market.arg("run").arg("--config").arg(site.config());
    must_say(&fails(&mut without_market), &["--market FILE", &site.logs.display().to_string()]);
    // The failed start leaves no log: repeating it fails in the same way, and a start with a market
    // succeeds.
    assert!(fails(&mut without_market).contains("--market FILE"));
    Node::start_at(site).stop_in_order();
}

#[test]
fn a_market_without_an_administrative_port_is_refused() {
    let site = Site::new(&Setup::default());
    let whole = fs::read_to_string(site.market()).unwrap();
    let file = site.market().display().to_string();
    let unadministered = whole.replace("kind = \"admin\"", "kind = \"drop_copy\"");
    for (text, why) in [("", "defines nothing"), (&unadministered, "administrative port")] {
        fs::write(site.market(), text).unwrap();
        fails_before_anything_starts(&site, &mut site.command(), &[&file, why]);
        let mut check = rialto();
        check.args(["config", "check"]).arg(site.config()).arg("--market").arg(site.market());
        fails_before_anything_starts(&site, &mut check, &[&file, why]);
    }
}

/// The arguments in a service file, which are the same for every start.
fn as_a_service(node: &Node) -> [String; 4] {
    let [market, secrets] = [node.site.market(), node.site.secrets()];
    let path = |path: std::path::PathBuf| path.display().to_string();
    ["--market".to_owned(), path(market), "--secrets".to_owned(), path(secrets)]
}

#[test]
fn a_service_starts_again_with_the_arguments_of_its_first_start() {
    let mut node = Node::start();
    let secrets = fs::read(node.site.secrets()).unwrap();
    node.stop_in_order();
    let arguments = as_a_service(&node);
    let arguments = arguments.each_ref().map(String::as_str);
    node.start_again_with(&arguments);
    assert_eq!(fs::read(node.site.secrets()).unwrap(), secrets);
    Broker::greeted(&node, "ALFA01");
    node.stop_in_order();
    assert!(!node.site.log_text().contains("the market file differs"));

    // The market in the log stays in force. The node logs how the file differs and how to apply it.
    let market = fs::read_to_string(node.site.market()).unwrap();
    fs::write(node.site.market(), market + "[[firm]]\ncode = \"GAMA\"\n").unwrap();
    node.start_again_with(&arguments);
    let apply = format!("rialto market apply --config {}", node.site.config().display());
    node.site.await_log("+ firm GAMA");
    node.site.await_log(&apply);
    node.stop_in_order();

    // An invalid market file does not prevent trading.
    fs::write(node.site.market(), "[[firm").unwrap();
    node.start_again_with(&arguments);
    node.site.await_log("the market file is invalid and ignored");
    Broker::greeted(&node, "ALFA01");
}

#[test]
fn a_secrets_file_is_never_overwritten_and_a_failed_start_leaves_none() {
    let site = Site::new(&Setup::default());
    let start = || {
        let mut command = rialto();
        command.arg("run").arg("--config").arg(site.config());
        command.arg("--market").arg(site.market()).arg("--secrets").arg(site.secrets());
        command
    };
    fs::write(site.secrets(), "theirs").unwrap();
    must_say(&fails(&mut start()), &["is never overwritten"]);
    assert_eq!(fs::read_to_string(site.secrets()).unwrap(), "theirs");
    fs::remove_file(site.secrets()).unwrap();

    let files = || {
        let entries = fs::read_dir(&site.disk).unwrap();
        entries.filter(|entry| entry.as_ref().unwrap().path().is_file()).count()
    };
    let before = files();
    let taken = std::net::TcpListener::bind(site.admin).unwrap();
    must_say(&fails(&mut start()), &["administration"]);
    assert_eq!(files(), before, "the failed start left a secrets file");
    drop(taken);
    // The same start succeeds when the address is free.
    let node = Node::start_at(site);
    Broker::greeted(&node, "ALFA01");
}

#[test]
fn a_node_is_ready_only_when_all_of_a_large_market_is_defined() {
    const ACCOUNTS: u32 = 6_000;
    let site = Site::new(&Setup::default());
    site.configure("capacity.accounts = 8192");
    let mut market = fs::read_to_string(site.market()).unwrap();
    for number in 10_000..10_000 + ACCOUNTS {
        write!(
            market,
            "[[account]]\nnumber = {number}\nfirm = \"ALFA\"\nstatus = \"approved\"\n\
             cash = {{ USD = \"1.00\" }}\n"
        )
        .unwrap();
    }
    market += "[[port]]\nname = \"LAST01\"\nfirm = \"ALFA\"\nkind = \"order_entry\"\n\
               disconnect = \"cancel\"\ngrace_ms = 1000\ndefault_account = 10000\n";
    fs::write(site.market(), market).unwrap();
    let node = Node::start_at(site);
    let events = read_log(&node.site.events());
    let begun = events
        .records()
        .position(|(_, record)| matches!(Event::parse(record), Ok(Event::DayStarted(_))));
    let begun = begun.expect("the day has begun");
    let defined = events
        .records()
        .skip(begun)
        .filter(|(_, record)| matches!(Event::parse(record), Ok(Event::AccountDefined(_))));
    assert!(defined.count() >= ACCOUNTS as usize);
    Broker::greeted(&node, "LAST01");
}

#[test]
fn a_second_node_on_the_same_log_is_refused() {
    let node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let said = fails(&mut node.site.command());
    must_say(
        &said,
        &[
            &node.site.disk.join("control").display().to_string(),
            "another node has its control file here",
        ],
    );
    // A node with other addresses but the same log is refused, too.
    let other = Site::new(&Setup::default());
    other.configure(&format!("logs.directory = '{}'", node.site.logs.display()));
    let said = fails(rialto().arg("run").arg("--config").arg(other.config()));
    must_say(&said, &["another process has this log open"]);
    // The first node is not affected.
    alfa.must_hear_nothing();
}

#[test]
fn a_start_waits_for_the_control_file_of_a_node_that_is_still_ending() {
    let mut node = Node::start();
    node.kill9();
    let still_held = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
    node.launch(&[]);
    eventually("the node waits", || node.site.log_text().contains("release the control file"));
    drop(still_held);
    node.awaits_ready();
}

#[test]
fn a_start_waits_for_a_command_that_reads_a_log() {
    for log in ["commands", "events"] {
        let mut node = Node::start();
        node.kill9();
        let reader = fs::File::open(node.site.logs.join(log)).unwrap();
        reader.lock_shared().unwrap();
        node.launch(&[]);
        eventually("the node waits", || node.site.log_text().contains("release a log"));
        reader.unlock().unwrap();
        node.awaits_ready();
    }
}

#[test]
fn an_address_in_use_is_named() {
    let site = Site::new(&Setup::default());
    for (address, what) in [(site.order_entry, "order entry"), (site.admin, "administration")] {
        let _taken = std::net::TcpListener::bind(address).unwrap();
        must_say(&fails(&mut site.command()), &[what, &address.to_string()]);
        fs::remove_dir_all(&site.logs).unwrap();
    }
}

#[test]
fn a_file_system_too_small_for_the_logs_is_reported_with_the_size_needed() {
    // Two segments of each log are created at the start.
    for mib in [1, 6, 10] {
        let site = Site::new(&Setup { small: Some(Small::Logs { mib }), ..Setup::default() });
        let said = fails(&mut site.command());
        must_say(&said, &[&site.logs.display().to_string(), "16777216 bytes needed", "make room"]);
        assert!(!site.disk.join("control").exists(), "the refused start created control files");
    }
}

#[test]
fn logs_in_memory_are_refused_unless_the_file_asks_for_that_durability() {
    let site = Site::new(&Setup::default());
    let words = ["logs.durability = \"memory\"", &site.logs.display().to_string(), "tmpfs"];
    let without_key = fs::read_to_string(site.config()).unwrap().replace("durability =", "# =");
    for text in [without_key.replace("# = \"memory\"", "durability = 'disk'"), without_key] {
        fs::write(site.config(), text).unwrap();
        fails_before_anything_starts(&site, &mut site.command(), &words);
        must_say(&fails(rialto().args(["config", "check"]).arg(site.config())), &words);
    }
}

/// Runs `rialto` with an overlay at `overlay` in the site's directory. The script `upper` prepares
/// the directory `layers`, which is hidden afterwards, as it is from a container.
fn on_overlay(site: &Site, upper: &str, options: &str, words: &str) -> Command {
    let script = format!(
        "layers=$(mktemp -d layers-XXXXXX); mkdir -p overlay; {upper}
         cd $layers; mkdir lower upper work
         mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work{options} none ../overlay
         cd ..; umount --lazy $layers; exec \"$@\""
    );
    let mut command = rialto_harness::installed("unshare", "util-linux");
    command.current_dir(&*site.disk).args([
        "--mount",
        "--map-root-user",
        "sh",
        "-ec",
        &script,
        "sh",
    ]);
    command.arg(rialto().get_program()).args(words.split(' ')).arg(site.config());
    command
}

#[test]
fn an_overlay_counts_as_a_disk_only_if_its_syncs_reach_one() {
    const ON_DISK: &str = "mount --bind $layers $layers";
    const ON_TMPFS: &str = "mount -t tmpfs none $layers";

    let site = Site::new(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let logs = format!("logs.directory = '{}'", site.disk.file("overlay/logs"));
    let control = |at| format!("control.directory = '{}'", site.disk.file(at));
    site.configure(&logs);
    succeeds(&mut on_overlay(&site, ON_DISK, "", "config check"));
    for (upper, options) in [(ON_TMPFS, ""), (ON_DISK, ",volatile")] {
        let command = |words| on_overlay(&site, upper, options, words);
        site.configure(&format!("logs.durability = 'disk'\n{}", control("control")));
        for words in ["config check", "run --config"] {
            must_say(&fails(&mut command(words)), &["overlay", "logs.durability = \"memory\""]);
        }
        site.configure(&control("overlay/control"));
        must_say(&fails(&mut command("run --config")), &["overlay", "control.directory"]);
        // As the sandbox in a throwaway container.
        site.configure("logs.durability = 'memory'");
        succeeds(&mut command("config check"));
    }
}

#[test]
fn a_node_without_room_for_its_logs_stops_with_an_error() {
    let setup = Setup { small: Some(Small::Logs { mib: 6 }), segment_mib: 1, ..Setup::default() };
    let mut node = Node::start_with(&setup);
    let mut raw = Raw::login(&node, "ALFA01", 0);
    let mut number = 0;
    while node.is_running() {
        number += 1;
        assert!(number < 1_000_000, "there is room for everything");
        raw.sends(&enter_packet(number, order(Side::Buy, 1, "NOSUCH", "1.00")));
    }
    node.must_fail();
    let log = node.site.log_text();
    assert!(log.contains("bytes needed") && !log.contains("panic"), "{log}");
}

#[test]
fn a_log_that_ends_within_the_markets_definition_is_refused() {
    let mut node = Node::start();
    node.stop_in_order();
    fs::remove_dir_all(&node.site.logs).unwrap();
    let options = Options::new(LogKind::Commands, 4 << 20);
    let (mut log, recovered) = Writer::open(&node.site.commands(), options).unwrap();
    let mut chain = recovered.chain;
    let header = CommandHeader::internal::<TermStart>(Nanos(1));
    let start = TermStart { header, term: 1, node: 1, term_grace_ms: 0, reserved: [0; 28] };
    let cause = Cause { index: 1, term: 1, time: Nanos(1) };
    let header = chain.seal(FrameKind::Normal, cause, 1, start.lines());
    log.append(&header, start.lines()).unwrap();
    log.commit(chain.end);
    drop(log);
    let mut with_market = node.site.command();
    let said = fails(with_market.arg("--market").arg(node.site.market()));
    must_say(&said, &["ends before its first day"]);
    let said = fails(rialto().arg("run").arg("--config").arg(node.site.config()));
    must_say(&said, &["ends before its first day", &node.site.logs.display().to_string()]);
}

#[test]
fn a_missing_cluster_key_is_named() {
    let mut node = Node::start();
    node.stop_in_order();
    let key = node.site.disk.join("control/cluster.key");
    fs::remove_file(&key).unwrap();
    let said = fails(&mut node.site.command());
    must_say(&said, &[&key.display().to_string(), "No such file", "copy it from the node"]);
}

#[test]
fn a_damaged_command_log_is_refused_and_not_changed() {
    let mut node = Node::start();
    let _alfa = Broker::with_a_bid(&node);
    node.stop_in_order();
    let damage = |segment: &Path| {
        let whole = fs::read(segment).unwrap();
        let mut damaged = whole.clone();
        // A bit in the first frame, which is followed by others.
        damaged[64 + 64 + 40] ^= 1;
        fs::write(segment, &damaged).unwrap();
        whole
    };
    let commands = node.site.commands().join("00000000.seg");
    let whole = damage(&commands);
    let damaged = first_mib(&commands);
    let said = fails(rialto().arg("run").arg("--config").arg(node.site.config()));
    must_say(&said, &[&node.site.commands().display().to_string()]);
    assert_eq!(first_mib(&commands), damaged, "the refused start changed the log");
    fs::write(&commands, &whole).unwrap();

    // A damaged event log is set aside, and the events are derived again.
    damage(&node.site.events().join("00000000.seg"));
    node.start_again();
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
}

fn first_mib(path: &Path) -> Vec<u8> {
    fs::read(path).unwrap()[..1 << 20].to_vec()
}

#[test]
fn the_limits_at_the_beginning_of_a_log_override_the_configuration() {
    let mut node = Node::start();
    let _alfa = Broker::with_a_bid(&node);
    node.stop_in_order();
    node.site.configure(
        "capacity.orders = 2048\nlogs = { command_segment_mib = 2, event_segment_mib = 8 }",
    );
    node.start_again();
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    stop_and_replay(&mut node);
}

#[cfg(feature = "dpdk")]
#[test]
fn a_missing_interface_of_a_virtual_device_is_named() {
    let site = Site::new(&Setup::default());
    site.configure("order_entry.backend = 'dpdk'\ndpdk.device = 'net_af_packet0,iface=nosuch0'");
    let said = fails(&mut site.command());
    assert!(said.contains("net_af_packet0: there is no interface nosuch0"), "{said}");
    assert!(!said.contains("vfio"), "{said}");
}
