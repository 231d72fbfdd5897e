//! Venues whose hosts have networks of their own, set up by the commands of the manual and run by
//! the shipped service.

use rialto_harness::{Scratch, installed, must_say, python, rialto, succeeds};

/// Runs a script of this directory in a private network. Returns its output.
fn play(script: &str, arguments: &[&str]) -> String {
    let folder = Scratch::on_disk();
    let package = env!("CARGO_MANIFEST_DIR");
    let mut lab = installed("sh", "dash");
    lab.args([&format!("{package}/../../../hwconfig/lab.sh"), "--nodes", "4"]);
    lab.arg(python().get_program()).args(["-B", &format!("{package}/tests/hosts/{script}")]);
    succeeds(lab.arg(rialto().get_program()).args(arguments).current_dir(&folder))
}

fn story(arguments: &[&str]) {
    let said = play("namespaces.py", arguments);
    must_say(&said, &["traded before the failover", "traded after the failover"]);
}

/// Plays columns of the table in `docs/connecting/failover.md`.
fn leader_changes(addressing: &str, clients: &str, changes: &[&str]) {
    let said = play("leader_changes.py", &[&[addressing, clients], changes].concat());
    for change in changes {
        must_say(&said, &[&format!("{change}: all kept their orders, and heard each fill once")]);
    }
}

#[test]
fn three_commands_a_host_lead_to_trades_over_ouch_fix_and_rest_at_one_address() {
    story(&[]);
}

#[test]
fn clients_with_a_list_keep_their_orders_when_a_host_at_a_new_address_leads() {
    leader_changes("list", "quick", &["new-address"]);
}

#[test]
fn clients_keep_their_orders_when_a_lone_node_restarts() {
    leader_changes("service", "quick", &["restart"]);
}

mod long {
    use super::*;

    const OF_A_CLUSTER: [&str; 4] = ["hand-over", "kill", "silence", "new-address"];

    #[test]
    fn every_client_at_a_service_address_comes_through_every_change_of_leader() {
        leader_changes("service", "all", &OF_A_CLUSTER);
        leader_changes("service", "all", &["restart"]);
    }

    #[test]
    fn every_client_with_a_list_of_hosts_comes_through_every_change_of_leader() {
        leader_changes("list", "all", &OF_A_CLUSTER);
        leader_changes("list", "all", &["restart"]);
    }

    #[test]
    fn two_options_of_init_make_a_venue_with_dpdk_and_aeron() {
        story(&["dpdk-aeron"]);
    }

    #[test]
    fn with_dpdk_the_address_of_fix_and_api_follows_the_leader_too() {
        story(&["dpdk"]);
    }
}
