//! `rialto join` and its tokens, and hosts that are added and removed.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::membership::token;
use rialto_harness::{Running, Venue, VenuePlan, eventually, must_say, rialto, run, succeeds};

use crate::link::{change, done};

fn join(at: SocketAddr, token: &Path, directory: &Path) -> (bool, String) {
    let mut join = rialto();
    run(join
        .args(["join", &at.to_string(), "--token"])
        .arg(token)
        .arg("--directory")
        .arg(directory))
}

/// The address of a host's link, once it listens.
fn link(venue: &Venue, host: u32) -> SocketAddr {
    let address = venue.address(host, Endpoint::Cluster);
    eventually("the link listens", || TcpStream::connect(address).is_ok());
    address
}

fn files_below(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()) {
        files.extend(files_below(&path));
        files.insert(path.clone(), fs::read(&path).unwrap_or_default());
    }
    files
}

#[track_caller]
fn is_refused(at: SocketAddr, token: &Path, directory: &Path, why: &str) {
    let before = (directory.exists(), files_below(directory));
    let (has_joined, said) = join(at, token, directory);
    assert!(!has_joined && said.contains(why), "{said}");
    assert!(before == (directory.exists(), files_below(directory)), "{why}: files have changed");
}

/// Passes one join on to `link`, and drops the connection when the answer begins.
fn cut_off(link: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let (joining, mut link) = (listener.accept().unwrap().0, TcpStream::connect(link).unwrap());
        let (mut from, mut to) = (joining.try_clone().unwrap(), link.try_clone().unwrap());
        thread::spawn(move || io::copy(&mut from, &mut to));
        link.read_exact(&mut [0; 8]).unwrap();
        joining.shutdown(std::net::Shutdown::Both).unwrap();
    });
    address
}

#[test]
fn a_bad_token_or_directory_changes_nothing_and_an_interrupted_join_is_repeated() {
    let plan = VenuePlan::new(3).only(&[]);
    let (mut venue, other) = (Venue::prepare(&plan), Venue::prepare(&plan));
    let token_of =
        |venue: &Venue, host: u32| venue.directory(1).join(format!("tokens/{host}.token"));
    let (second, third, spare) = (token_of(&venue, 2), token_of(&venue, 3), venue.directory(9));
    is_refused(venue.address(1, Endpoint::Cluster), &second, &spare, "start the service");
    venue.start_host(1);
    let first = link(&venue, 1);

    is_refused(first, &venue.config_file(1), &spare, "not a join token");
    is_refused(first, &token_of(&other, 2), &spare, "the token belongs to another exchange");
    is_refused(first, &second, &other.directory(1), "belongs to another exchange");
    let with_log = venue.directory(8);
    fs::create_dir_all(with_log.join("logs/commands")).unwrap();
    is_refused(first, &second, &with_log, "logs exists");
    let expired = venue.folder.join("expired.token");
    token::make(&venue.config(1), 3, Duration::ZERO, &expired).unwrap();
    is_refused(first, &expired, &spare, "has expired");
    is_refused(first, &third, &spare, "replaced by a newer one");
    let (is_made, said) =
        venue.run(1, &["cluster", "token", "3", "--token", &venue.folder.file("market.toml")]);
    assert!(!is_made && said.contains("is no token"), "{said}");

    // The host gets the files as they are now, not as they were when its token was made.
    venue.configure(1, "api.rate = 77");
    let (has_joined, said) = join(cut_off(first), &second, &venue.directory(2));
    assert!(!has_joined && said.contains("run the same command again"), "{said}");
    assert!(!venue.config_file(2).exists());
    is_refused(first, &second, &spare, "was used already");
    let (has_joined, said) = join(first, &second, &venue.directory(2));
    assert!(has_joined, "{said}");
    let config = venue.config(2);
    assert_eq!((config.node().id, config.venue().unwrap().api.rate), (2, 77));
    is_refused(first, &second, &venue.directory(2), "set up already");

    // Another host passes a join on to the token's maker, so a used token fails there too.
    venue.start_host(2);
    let other_link = link(&venue, 2);
    is_refused(other_link, &second, &spare, "was used already");
    assert!(venue.run(1, &["cluster", "token", "3"]).0);
    venue.kill(1);
    is_refused(other_link, &third, &spare, "make a new token on another host");
    venue.start_host(1);
    link(&venue, 1);
    let (has_joined, said) = join(other_link, &third, &venue.directory(3));
    assert!(has_joined, "{said}");
}

#[test]
fn an_observer_joins_with_a_token_and_takes_commands() {
    let venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let port = venue.address(1, Endpoint::Cluster).port();
    change(&venue, 3, &format!("add 4@{}:{port} --learner", venue.ip(4)));
    let token = venue.directory(3).join("tokens/4.token");
    let (has_joined, said) = join(link(&venue, 3), &token, &venue.directory(4));
    assert!(has_joined && said.contains("rialto observe --config"), "{said}");
    venue.equip(4).unwrap();
    let mut observe = rialto();
    observe.args(["observe", "--config"]).arg(venue.config_file(4));
    let mut observer = Running::spawn(&mut observe, &venue.folder.join("4.log")).unwrap();
    observer.await_ready().unwrap();
    eventually("its counters are there", || venue.counter(4, "replica.leader") > Some(0));
    must_say(&done(&venue, 4, "market deposit 1001 1.00 USD --reference 1"), &["deposited"]);
    change(&venue, 4, "transfer --to 2");
    must_say(
        &done(&venue, 4, "cluster status"),
        &["does not vote; cluster of 3 voters, 1 learners"],
    );
}

#[test]
fn a_host_is_replaced_across_a_change_of_leader_and_no_file_needs_an_edit() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let port = venue.address(1, Endpoint::Cluster).port();
    let [fourth, fifth] = [4, 5].map(|host| format!("{host}@{}:{port}", venue.ip(host)));
    let token = |host: u32| venue.folder.file(&format!("added-{host}.token"));
    let (token, unused) = (token(4), token(5));

    change(&venue, 2, &format!("add {fifth} --learner --token {unused}"));
    change(&venue, 3, "remove 5");
    eventually("host 2 has the list", || venue.config(2).cluster().unwrap().peers.len() == 3);
    is_refused(link(&venue, 2), unused.as_ref(), &venue.directory(5), "was removed");
    let (is_added, said) = venue.run(2, &["cluster", "add", &fourth.replace("4@", "3@")]);
    assert!(!is_added && said.contains("host 3 is already in the cluster"), "{said}");

    // Host 3 misses the change, and the leader that made it hands over before the host joins.
    venue.stop(3);
    change(&venue, 2, &format!("add {fourth} --token {token}"));
    venue.start_host(3);
    eventually("host 3 has the list", || venue.config(3).cluster().unwrap().votes(4));
    change(&venue, 1, "transfer --to 3");
    let (has_joined, said) = join(link(&venue, 1), token.as_ref(), &venue.directory(4));
    assert!(has_joined, "{said}");
    venue.start_host(4);
    eventually("host 4 votes", || venue.counter(4, "replica.votes") == Some(1));

    change(&venue, 4, "transfer --to 4");
    change(&venue, 2, "remove 1");
    for host in [2, 3, 4] {
        eventually("host 1 is gone", || {
            venue.counter(host, "replica.voters") == Some(3)
                && venue.config(host).cluster().unwrap().hosts(true) == [2, 3, 4]
        });
    }
    // Hosts 2 and 4 are a quorum only if host 2 still knows host 4 after a restart.
    venue.wipe(1);
    venue.stop(3);
    venue.stop(2);
    venue.start_host(2);
    let deposit = ["market", "deposit", "1001", "1.00", "USD", "--reference", "1"];
    eventually("a command is committed", || venue.run(2, &deposit).0);
}

#[test]
fn a_host_that_is_added_again_joins_after_a_change_of_leader() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Link]));
    let third = venue.address(3, Endpoint::Cluster);
    change(&venue, 1, "transfer --to 1");
    change(&venue, 1, "remove 3");
    venue.wipe(3);
    eventually("host 2 has the list", || !venue.config(2).cluster().unwrap().votes(3));
    change(&venue, 1, &format!("add 3@{third}"));
    change(&venue, 1, "transfer --to 2");
    venue.join(3);
    venue.start_host(3);
    eventually("host 3 votes", || venue.counter(3, "replica.votes") == Some(1));
}

#[test]
fn a_cluster_shrinks_to_one_voter_and_grows_from_there() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Link]));
    for host in [3, 2] {
        change(&venue, 1, "transfer --to 1");
        change(&venue, 1, &format!("remove {host}"));
        venue.wipe(host);
    }
    eventually("one voter is a quorum", || venue.run(1, &["doctor"]).1.contains("trade now? yes"));
    let port = venue.address(1, Endpoint::Cluster).port();
    for (host, voters) in [(4, 2), (5, 3)] {
        change(&venue, 1, &format!("add {host}@{}:{port}", venue.ip(host)));
        // A host that is listed and has not joined must not keep the others from serving.
        venue.stop(1);
        venue.start_host(1);
        venue.await_ready(1);
        venue.join(host);
        venue.start_host(host);
        eventually("it votes", || {
            [1, host].map(|at| venue.counter(at, "replica.voters")) == [Some(voters); 2]
        });
    }
}

#[test]
fn a_removal_that_no_quorum_confirms_is_not_reported_as_done() {
    let plan = VenuePlan::new(3).only(&[Program::Link]).settings("cluster.election_ms = 2000");
    let venue = Venue::start(&plan);
    (2..=3).for_each(|host| venue.signal(host, "STOP"));
    let (is_done, said) = venue.run(1, &["cluster", "remove", "3"]);
    (2..=3).for_each(|host| venue.signal(host, "CONT"));
    assert!(!is_done, "{said}");
}

#[test]
fn the_status_has_the_addresses_and_a_removed_host_says_so() {
    let plan = VenuePlan::new(3).only(&[Program::Link]).settings("cluster.election_ms = 1000");
    let venue = Venue::start(&plan);
    let removed = venue.followers()[0];
    let status = |host| venue.run(host, &["cluster", "status"]).1;
    let address = format!("{removed}@{}", venue.address(removed, Endpoint::Cluster));
    must_say(&status(venue.leader()), &[&address]);

    succeeds(&mut venue.command(venue.leader(), &["cluster", "remove", &removed.to_string()]));
    assert!(!status(venue.leader()).contains(&address));
    eventually("the host knows", || status(removed).contains("this host was removed"));
    let (is_ok, said) = venue.run(removed, &["doctor"]);
    assert!(!is_ok && said.contains("was removed") && !said.contains("recover-quorum"), "{said}");
}
