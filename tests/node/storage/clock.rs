//! A machine whose clock was set back: log time continues after the last frame of the log, and no
//! message is lost.

use rialto::event_store::{LogKind, Options, Writer};
use rialto::types::command::{CommandHeader, Tick};
use rialto::types::{Cause, FrameKind, Nanos, Record as _};
use rialto_harness::{Broker, Node, Setup, eventually};

use crate::replay::{read_log, stop_and_replay};

/// How far the log is ahead of the clock: longer than any test takes.
const AHEAD: Nanos = Nanos::from_secs(600);

#[test]
fn a_node_whose_clock_was_set_back_continues_after_its_log() {
    let setup = Setup::default();
    let mut node = Node::start_with(&setup);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.offers(100, "ACME", "25.00");
    node.kill9();
    let set_back = advance(&node, u64::from(setup.segment_mib) << 20);

    node.start_again();
    let mut beta = Broker::greeted(&node, "BETA01");
    beta.buys(40, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 40 ACME 25.00", "executed #1 40 25.00 R"]);
    let mut alfa = Broker::login(&node, "ALFA01");
    alfa.must_hear(&["system S", "accepted #1 S 100 ACME 25.00", "executed #1 40 25.00 A"]);
    let log_time = || read_log(&node.site.commands()).0.last().unwrap().0.time;
    eventually("a second passes", || log_time().since(set_back) > Nanos::SECOND);
    node.site.await_log("log time is ahead of the system's clock");
    node.crash_and_restart();
    stop_and_replay(&mut node);
    for log in [node.site.commands(), node.site.events()] {
        let times: Vec<_> = read_log(&log).0.iter().map(|(header, _)| header.time).collect();
        assert!(times.is_sorted(), "log time went back: {times:?}");
        assert!(*times.last().unwrap() > set_back);
    }
}

/// Appends a frame to the log of a killed node with a time that its clock has not reached.
fn advance(node: &Node, segment_bytes: u64) -> Nanos {
    let options = Options::new(LogKind::Commands, segment_bytes);
    let (mut writer, recovered) = Writer::open(&node.site.commands(), options).unwrap();
    let mut chain = recovered.chain;
    let time = chain.time.after(AHEAD);
    let tick = Tick { header: CommandHeader::internal::<Tick>(time), reserved: [0; 40] };
    let cause = Cause { index: chain.index + 1, term: chain.term, time };
    let header = chain.seal(FrameKind::Normal, cause, 1, tick.lines());
    writer.append(&header, tick.lines()).unwrap();
    writer.commit(chain.end);
    time
}
