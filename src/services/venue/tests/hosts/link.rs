//! The link between the hosts: operators' commands on followers, the relays, and the archive.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::thread;

use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::requests::socket::{Answer, connect, receive, send};
use rialto_control_plane::requests::{Call, socket_path};
use rialto_harness::{
    Broker, SMALL_MARKET, SOON, Venue, VenuePlan, eventually, must_say, rialto, run, succeeds,
    wait_for,
};

/// Runs a command on a host until it reaches a leader, and returns its output.
#[track_caller]
pub(crate) fn done(venue: &Venue, host: u32, line: &str) -> String {
    let arguments: Vec<_> = line.split(' ').collect();
    wait_for(line, || {
        let (is_done, said) = venue.run(host, &arguments);
        assert!(is_done || said.contains("nothing was sent"), "{line}: {said}");
        is_done.then_some(said)
    })
}

/// Repeats a request to the cluster, which refuses it during an election or another change.
#[track_caller]
pub(crate) fn change(venue: &Venue, host: u32, line: &str) {
    let arguments: Vec<_> = ["cluster"].into_iter().chain(line.split(' ')).collect();
    eventually(line, || {
        let (is_done, said) = venue.run(host, &arguments);
        eprintln!("{said}");
        is_done
    });
}

#[test]
fn commands_work_on_every_host_through_a_failover_a_new_key_and_a_wiped_host() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let market = venue.folder.file("larger.toml");
    fs::write(
        &market,
        format!(
            "{SMALL_MARKET}\n[[account]]\nnumber = 1002\nfirm = \"ALFA\"\nstatus = \"approved\"\n"
        ),
    )
    .unwrap();
    done(&venue, 2, &format!("market apply --market {market}"));
    // Host 3 reads the new account from its own log.
    let deposit = "market deposit 1002 12345.00 USD --reference 7";
    must_say(&done(&venue, 3, deposit), &["deposited 12345.00 USD to account 1002"]);
    let secrets = venue.secrets().display().to_string();
    done(&venue, 3, &format!("market halt --symbol ACME --port OPER01 --secrets {secrets}"));

    venue.wipe(1);
    eventually("another host leads", || {
        [2, 3].map(|host| venue.counter(host, "replica.leader")) == [Some(venue.leader().into()); 2]
    });
    let (leader, follower) = (venue.leader(), venue.followers()[0]);
    assert!(!done(&venue, follower, deposit).contains("deposited"), "a reference pays once");
    done(&venue, follower, "market day-end");
    must_say(&done(&venue, follower, "market day-start"), &["started"]);

    venue.join(1);
    venue.start_host(1);
    change(&venue, follower, "transfer --to 1");
    done(&venue, follower, "key add");
    let used = done(&venue, leader, "key use");
    let old = used.lines().last().unwrap().split(' ').nth(1).unwrap();
    done(&venue, follower, &format!("key retire {old} --force"));
    // This host never has the key under which the log began.
    venue.wipe(2);
    venue.join(2);
    venue.start_host(2);
    change(&venue, 2, "transfer --to 2");
    done(&venue, 1, "market withdraw 1002 45.00 USD --reference 8");
    for host in [1, 2, 3] {
        eventually("the host shows the balance", || {
            done(&venue, host, "market show").contains("12300.00")
        });
    }
}

/// Serves `address` in place of a companion: sends `name`, and then echoes.
fn stand_in(address: SocketAddr, name: [u8; 2]) {
    let listener = TcpListener::bind(address).unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            thread::spawn(move || {
                stream.write_all(&name)?;
                std::io::copy(&mut stream.try_clone()?, &mut stream)
            });
        }
    });
}

fn open(address: SocketAddr) -> TcpStream {
    let stream = wait_for("the link listens", || TcpStream::connect(address).ok());
    stream.set_read_timeout(Some(SOON)).unwrap();
    stream
}

/// Reads until the other side ends the connection.
#[track_caller]
fn rest_of(mut stream: TcpStream) -> String {
    let mut bytes = Vec::new();
    if let Err(error) = stream.read_to_end(&mut bytes) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[test]
fn relays_follow_the_leader_and_serve_no_unknown_peer() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    for host in 1..=3_u8 {
        stand_in(venue.address(host.into(), Endpoint::Desk), [b'd', host]);
        stand_in(venue.address(host.into(), Endpoint::ApiPrivate), [b'a', host]);
    }
    let config = venue.config(3);
    let relay = |at| SocketAddr::from(config.venue().unwrap().leader(at));
    let reach = |venue: &Venue, at, service: u8| {
        wait_for("the relay leads to the leader", || {
            let (mut stream, mut heard) = (open(relay(at)), [0; 3]);
            stream.write_all(b"!").and_then(|()| stream.read_exact(&mut heard)).ok()?;
            let leader = u8::try_from(venue.leader()).unwrap();
            (heard == [service, leader, b'!']).then_some((stream, leader))
        })
    };
    let silent = open(venue.address(3, Endpoint::Cluster));
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], b"RIALTO-JOIN-1\n\xff\xff\xff\xff", &[0x16; 64]] {
        let mut stranger = open(venue.address(3, Endpoint::Cluster));
        stranger.write_all(bytes).unwrap();
        assert!(rest_of(stranger).len() <= 7, "at most an alert of TLS");
    }
    // A companion can open the request handler's socket, but has no key for its requests.
    let mut handler = connect(&socket_path(&config.control().directory)).unwrap();
    receive::<[u8; 32]>(&mut handler, 1_000).unwrap();
    let task = r#"{"Node":"Promote"}"#.to_owned();
    send(&mut handler, &Call::Task { task, proof: [0; 32] }).unwrap();
    must_say(&receive::<Answer>(&mut handler, 1_000).unwrap().unwrap_err(), &["not signed"]);

    for _ in 0..2 {
        let (desk, _) = reach(&venue, Endpoint::Desk, b'd');
        let (api, leader) = reach(&venue, Endpoint::ApiPrivate, b'a');
        change(&venue, 3, &format!("transfer --to {}", (leader + 1) % 3 + 1));
        assert_eq!(rest_of(desk) + &rest_of(api), "");
    }

    venue.kill(1);
    venue.kill(2);
    eventually("the relay answers for the missing leader", || {
        let mut request = open(relay(Endpoint::Desk));
        request.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
        let answer = rest_of(request);
        answer.starts_with("HTTP/1.1 503") && answer.contains("hears no leader")
    });
    let (is_done, said) = venue.run(3, &["market", "halt", "--symbol", "ACME"]);
    assert!(!is_done && said.contains("nothing was sent"), "{said}");
    assert_eq!(rest_of(silent), "");
}

/// Makes the logs grow by orders that are rejected.
fn burst(broker: &mut Broker) {
    let last = (0..500).fold(0, |_, _| broker.buys(1, "NOSUCH", "1.00"));
    while !broker.hears().starts_with(&format!("rejected #{last} ")) {}
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for file in fs::read_dir(from).unwrap().flatten() {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

/// Ends the day, and gives host 1 a damaged archive of it and host 2 a whole one. Returns the path
/// that the day would have on host 3.
fn archive_a_day(venue: &Venue) -> PathBuf {
    let logs = venue.directory(1).join("logs");
    done(venue, 2, "market day-end");
    let made = venue.folder.join("made");
    eventually("the day is archived", || {
        run(rialto().args(["archive", "eod"]).arg(&made).arg("--logs").arg(&logs)).0
    });
    done(venue, 2, "market day-start");
    let day = fs::read_dir(&made).unwrap().next().unwrap().unwrap().file_name();
    let archived = |host| venue.directory(host).join("archive").join(&day);

    let damaged = venue.folder.join("damaged");
    copy_folder(&made.join(&day), &damaged);
    let file = damaged.join("events-0000.frames.zst");
    let mut bytes = fs::read(&file).unwrap();
    bytes[20] ^= 1;
    fs::write(file, bytes).unwrap();
    fs::rename(damaged, archived(1)).unwrap();
    eventually("host 2 refuses the damaged copy", || {
        venue.log_text(2).contains("cannot fetch a day")
    });
    assert!(!archived(2).exists());
    fs::rename(made.join(&day), archived(2)).unwrap();

    archived(3)
}

fn fetches(venue: &mut Venue, day: &Path) {
    venue.join(3);
    venue.start_host(3);
    eventually("host 3 has the day", || day.exists());
    succeeds(rialto().args(["archive", "verify"]).arg(day));
}

#[test]
fn a_new_host_fetches_the_archive_and_refuses_a_damaged_copy() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    venue.wipe(3);
    let day = archive_a_day(&venue);
    fetches(&mut venue, &day);
}

mod long {
    use rialto_event_store::manifest::sessions;
    use rialto_harness::segment_reached;

    use super::*;

    #[test]
    fn the_scrub_finds_a_flipped_bit_of_the_archive_and_the_host_fetches_that_day() {
        let settings = "logs.scrub_pause_s = 1\ncluster.election_ms = 5000";
        let venue = Venue::start(&VenuePlan::new(3).only(&[Program::Days]).settings(settings));
        burst(&mut venue.broker("BETA01"));
        done(&venue, 2, "market day-end");
        let archived = |host| {
            let days = sessions(&venue.directory(host).join("archive")).ok()?;
            Some(days.first()?.1.join("events-0000.frames.zst"))
        };
        let [_, _, file] = [1, 2, 3].map(|host| wait_for("the archive", || archived(host)));
        let mut bytes = fs::read(&file).unwrap();
        bytes[20] ^= 1;
        fs::write(&file, bytes).unwrap();
        eventually("the day is sound again", || venue.log_text(3).contains("no longer damaged"));
        must_say(&venue.log_text(3), &["events-0000.frames.zst does not match"]);
        succeeds(rialto().args(["archive", "verify"]).arg(file.parent().unwrap()));
    }

    #[test]
    fn a_host_that_begins_with_an_image_fetches_the_days_before_it() {
        let settings = "logs = { command_segment_mib = 1, event_segment_mib = 1 }
                        snapshots.every_commands = 1500
                        retention.keep = 'needed'
                        cluster.election_ms = 5000";
        let mut venue = Venue::start(&VenuePlan::new(3).only(&[]).settings(settings));
        venue.wipe(3);
        let logs = |host| venue.directory(host).join("logs");
        let mut broker = venue.broker("BETA01");
        while segment_reached(&logs(1).join("events")) < 1 {
            burst(&mut broker);
        }
        let day = archive_a_day(&venue);
        let mut broker = venue.broker("BETA01");
        eventually("the day leaves the logs", || {
            burst(&mut broker);
            let is_gone = |host, log| !logs(host).join(log).join("00000000.seg").exists();
            is_gone(2, "events") && is_gone(1, "commands") && is_gone(2, "commands")
        });
        fetches(&mut venue, &day);
        assert!(!venue.directory(3).join("logs/commands/00000000.seg").exists());
    }

    #[test]
    fn a_host_that_begins_with_an_image_archives_the_open_day_itself() {
        let settings = "logs = { command_segment_mib = 1, event_segment_mib = 1 }
                        snapshots.every_commands = 1500
                        retention.keep = 'needed'
                        cluster.election_ms = 5000";
        let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Days]).settings(settings));
        venue.wipe(3);
        let segments = |host, number| {
            venue.directory(host).join(format!("logs/commands/{number:08}.seg")).exists()
        };
        let mut broker = venue.broker("BETA01");
        let reached = || segment_reached(&venue.directory(1).join("logs/commands"));
        while reached() < 1 {
            burst(&mut broker);
        }
        done(&venue, 2, "market day-end");
        done(&venue, 2, "market day-start");
        // The archiver gives way, so under load this day would grow without bound meanwhile.
        eventually("the first day is archived", || {
            [1, 2].iter().all(|host| venue.log_text(*host).contains("and verified"))
        });
        // The newest snapshot then lies several segments after the beginning of the day.
        let mut broker = venue.broker("BETA01");
        eventually("the first day leaves the logs", || {
            burst(&mut broker);
            !segments(1, 0) && !segments(2, 0) && reached() >= 5
        });
        venue.join(3);
        venue.start_host(3);
        eventually("the image", || venue.log_text(3).contains("begins with an image"));
        // Only a leader archives at once, and host 1 must not be faster.
        eventually("host 3 leads", || venue.run(2, &["cluster", "transfer", "--to", "3"]).0);
        venue.stop(1);
        done(&venue, 2, "market day-end");
        eventually("host 3 archives", || venue.log_text(3).contains("archived and verified"));
        let archive = venue.directory(3).join("archive");
        must_say(&succeeds(rialto().args(["archive", "verify"]).arg(&archive)), &["0001", "0002"]);

        done(&venue, 3, &format!("backup {}", venue.folder.file("whole")));
        venue.stop(3);
        fs::remove_dir_all(&archive).unwrap();
        let (is_done, said) = venue.run(3, &["backup", &venue.folder.file("partial")]);
        assert!(!is_done && said.contains("archive still lacks"), "{said}");
    }
}
