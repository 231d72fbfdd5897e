//! `rialto client` and `rialto feed` take host names, and lists of them.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::{fs, thread};

use rialto_harness::{prints, rialto};

use crate::replay::{Place, Started, summary};

/// Runs `rialto` with the file `hosts` of the place as its /etc/hosts.
fn with_own_hosts(place: &Place) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c"]);
    command.args(["mount --bind hosts /etc/hosts && exec \"$@\"", "-"]);
    command.arg(rialto().get_program()).current_dir(&*place.directory);
    command
}

fn name_host(place: &Place, host: Ipv4Addr) {
    fs::write(place.directory.join("hosts"), format!("{host} venue.test\n")).unwrap();
}

#[test]
fn the_client_resolves_its_name_again_after_a_lost_connection() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "0"]));
    let former = Ipv4Addr::from_bits(place.host.to_bits() + 1);
    let listener = TcpListener::bind((former, 9_001)).unwrap();
    name_host(&place, former);
    let mut client = with_own_hosts(&place);
    client.args(["client", "--connect", "venue.test:9001", "--user", "USER"]);
    client.env("RIALTO_SECRET", sandbox.secret("user USER"));
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(client.stdout.take().unwrap()).lines().map(Result::unwrap);

    // The former host relays one connection, and then goes out of service.
    let near = listener.accept().unwrap().0;
    drop(listener);
    let far = TcpStream::connect((place.host, 9_001)).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| io::copy(&mut &near, &mut &far));
        scope.spawn(|| io::copy(&mut &far, &mut &near));
        assert!(lines.any(|line| line.contains("logged in")));
        name_host(&place, place.host);
        near.shutdown(Shutdown::Both).unwrap();
        far.shutdown(Shutdown::Both).unwrap();
    });
    writeln!(client.stdin.take().unwrap(), "buy 100 GLAS 84.00").unwrap();
    let rest = lines.collect::<Vec<_>>().join("\n");
    assert!(client.wait().unwrap().success(), "{rest}");
    assert!(rest.contains("logged in again") && rest.contains("accepted"), "{rest}");
}

#[test]
fn the_subscriber_takes_lists_with_names_and_dead_addresses() {
    let place = Place::new();
    let _sandbox = Started::new(&mut place.command("sandbox", &["--rate", "0"]));
    name_host(&place, place.host);
    let dead = Ipv4Addr::from_bits(place.host.to_bits() + 1);
    for (option, port) in [("--recover", 9_101), ("--snapshot", 9_102)] {
        let mut feed = with_own_hosts(&place);
        feed.args(["feed", "--group", &place.feed, "--quiet", "--json", "--until", "20", option]);
        let seen = summary(&prints(feed.arg(format!("{dead}:{port},venue.test:{port}"))));
        assert_eq!(seen["complete"], true, "{seen}");
    }
}
