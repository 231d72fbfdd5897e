//! Tests the programs that a node starts beside itself.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use rialto_harness::process::{is_running, stat};
use rialto_harness::{Broker, Node, Setup, Site, eventually, signal};

#[test]
fn a_node_starts_its_companions_again_and_trades_without_them() {
    let mut site = Site::new(&Setup::default());
    // In a directory without the API server, and with a program in the reporter's place that says
    // how it was started.
    let program = site.disk.join("rialto");
    fs::hard_link(env!("CARGO_BIN_EXE_rialto"), &program).unwrap();
    site.program = Some(program);
    let (reporter, said) = (site.disk.join("rialto-reporter"), site.disk.join("said"));
    let script = format!(
        "#!/bin/sh\necho \"$$ $* $RIALTO_DATABASE\" >>{}\nexec sleep 600\n",
        said.display()
    );
    fs::write(&reporter, script).unwrap();
    fs::set_permissions(&reporter, fs::Permissions::from_mode(0o755)).unwrap();
    site.configure("reporter.database = '/srv/report.db'\napi.arguments = ['--rate', '9']");
    let logs = site.logs.display().to_string();

    let mut node = Node::start_at(site);
    let starts = || {
        let said = fs::read_to_string(&said).unwrap_or_default();
        let line = |line: &str| {
            line.split_once(' ').map(|(pid, words)| (pid.parse().unwrap(), words.into()))
        };
        said.lines().filter_map(line).collect::<Vec<(u32, String)>>()
    };
    eventually("the reporter starts", || starts().len() == 1);
    let (pid, words) = starts().remove(0);
    assert_eq!(words, format!("run --logs {logs} --reconcile /srv/report.db"));
    assert_eq!(stat(pid).unwrap().nice, 19);
    signal(pid, "KILL");
    eventually("the reporter starts again", || starts().len() == 2);
    eventually("the log names the missing program", || {
        let log = node.site.log_text();
        log.contains("rialto-api: not there") && log.contains("the API server is started again")
    });

    let mut alfa = Broker::greeted(&node, "ALFA01");
    let _beta = Broker::greeted(&node, "BETA01");
    alfa.buys(700, "GLOBX", "110.00");
    assert!(alfa.hears().starts_with("accepted"));

    let (pid, _) = starts().remove(1);
    assert!(is_running(pid));
    node.stop_in_order();
    assert!(!is_running(pid), "the reporter ends with its node");
    node.start_again();
    eventually("the reporter starts with the node", || starts().len() == 3);
    let (pid, _) = starts().remove(2);
    node.kill9();
    eventually("the reporter ends with a killed node", || !is_running(pid));
}
