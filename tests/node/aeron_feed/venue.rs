//! A venue that replicates and publishes over Aeron. All its hosts have the same `[recovery]`.

use std::fs;

use rialto_config::venue::Program;
use rialto_site::{Port, Running, Scratch, Transport, Venue, VenuePlan, eventually, rialto};

#[test]
fn every_host_publishes_at_its_own_address_and_no_companion_gets_the_socket() {
    let (claim, memory) = (Port::claim(), Scratch::in_memory());
    let port = claim.address.port();
    let keys = format!("control_port = {port}\nshared_memory = '{}'", memory.display());
    let plan = VenuePlan::new(3).only(&[]).settings(&format!("[recovery.aeron]\n{keys}"));
    let mut venue = Venue::start(&plan.transport(Transport::Aeron));
    let mut command = rialto();
    command.args(["feed", "--shared-memory"]).arg(&*memory);
    for host in 1..=3 {
        command.arg("--aeron").arg(format!("{}:{port}", venue.ip(host)));
    }
    let mut feed = Running::spawn(&mut command, &venue.folder.join("feed.log")).unwrap();
    let joined = |host| format!("publisher {}:{port} joined", venue.ip(host));
    let mut missing: Vec<_> = (1..=3).map(joined).collect();
    // The first packet of the day's feed, which may be a heartbeat.
    missing.push("session ".to_owned());
    while !missing.is_empty() {
        let line = feed.await_line("");
        missing.retain(|awaited| !line.starts_with(awaited.as_str()));
    }
    eventually("host 1 has a subscriber", || {
        venue.counter(1, "recovery.aeron.connected") == Some(1)
    });
    feed.stop();

    let link = venue.companion(1, Program::Link);
    let udp = fs::read_to_string("/proc/net/udp").unwrap();
    let sockets = udp.lines().filter(|line| line.contains(&format!(":{port:04X} ")));
    let inodes =
        sockets.map(|line| format!("socket:[{}]", line.split_whitespace().nth(9).unwrap()));
    let inodes: Vec<_> = inodes.collect();
    assert!(inodes.len() >= 3, "{udp}");
    for file in fs::read_dir(format!("/proc/{link}/fd")).unwrap().flatten() {
        let file = fs::read_link(file.path()).unwrap_or_default().display().to_string();
        assert!(!inodes.contains(&file), "the link has {file}");
    }

    venue.broker("BETA01").offers(100, "ACME", "25.00");
    venue.kill(venue.leader());
    let mut buyer = venue.broker("ALFA01");
    buyer.bids(100, "ACME", "25.00");
    buyer.must_hear(&["executed #1 100 25.00 R"]);
}
