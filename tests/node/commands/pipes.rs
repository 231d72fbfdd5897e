//! Commands whose output pipe is closed early, as by `head`: they still do their work, and end
//! without an error message.

use std::io;
use std::process::{Command, Output, Stdio};

use rialto_harness::{Broker, Node, prints, rialto};

use crate::commands::client;

/// Runs a command whose standard output is a closed pipe.
fn unheard(command: &mut Command) -> Output {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    let child = command.stdin(Stdio::null()).stdout(writer).stderr(Stdio::piped()).spawn();
    child.unwrap().wait_with_output().unwrap()
}

#[track_caller]
fn ends_quietly(command: &mut Command) {
    let Output { status, stderr, .. } = unheard(command);
    let complaint = String::from_utf8(stderr).unwrap();
    assert!(status.success() && !complaint.contains("panic"), "{command:?}, {status}: {complaint}");
}

#[test]
fn an_order_is_entered_although_the_output_pipe_is_closed() {
    let node = Node::start();
    ends_quietly(client::command(&node, "ALFA01").args(["buy 1 ACME 20.00", "buy 2 ACME 20.00"]));
    let mut alfa = Broker::login(&node, "ALFA01");
    alfa.must_hear(&["system S", "accepted #1 B 1 ACME 20.00", "accepted #2 B 2 ACME 20.00"]);
    // A failure still sets the exit status.
    let refused = unheard(client::command(&node, "ALFA01").arg("buy 1 NOSUCH 1.00"));
    assert_eq!(refused.status.code(), Some(1));
}

#[test]
fn every_command_with_output_ends_quietly_if_the_pipe_is_closed() {
    let mut node = Node::start();
    client::client(&node, "ALFA01", &["buy 1 ACME 20.00"]);
    let (config, market) = (node.site.config(), node.site.market());
    let command = |words: &[&str]| {
        let mut command = rialto();
        command.args(words);
        command
    };
    ends_quietly(&mut command(&["--help"]));
    ends_quietly(&mut command(&["--version"]));
    ends_quietly(command(&["config", "check"]).arg(&config).arg("--market").arg(&market));
    ends_quietly(command(&["stat"]).arg(&node.site.logs));
    ends_quietly(
        command(&["market", "plan", "--config"]).arg(&config).arg("--market").arg(&market),
    );
    for words in [["log", "info"], ["log", "verify"], ["log", "dump"], ["log", "export"]] {
        ends_quietly(command(&words).arg(node.site.commands()));
    }
    ends_quietly(command(&["log", "replay"]).arg(node.site.commands()));
    ends_quietly(&mut command(&["sim", "--seeds", "1", "--seconds", "1"]));
    let operator = ["--port", "OPER01", "--admin", &node.site.admin.to_string(), "--secrets"];
    for words in [["market", "halt"], ["market", "day-end"], ["market", "day-start"]] {
        ends_quietly(command(&words).args(operator).arg(node.site.secrets()));
    }
    // The commands were carried out: the second day has begun.
    let log = node.site.commands();
    node.stop_in_order();
    let dump = prints(command(&["log", "dump"]).arg(log));
    assert_eq!((dump.matches("DayStart {").count(), dump.matches("DayEnd {").count()), (2, 1));
}
