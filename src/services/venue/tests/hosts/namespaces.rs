//! From three empty hosts to a trade, by the commands of the page and the shipped service.

use rialto_site::{Scratch, installed, must_say, rialto, succeeds};

fn story(arguments: &[&str]) {
    let (folder, source) = (Scratch::on_disk(), concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
    let python = installed("python3", "python3");
    let mut lab = installed("sh", "dash");
    lab.args([&format!("{source}/hwconfig/lab.sh"), "--nodes", "3"]).arg(python.get_program());
    lab.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/hosts/namespaces.py")).arg(source);
    lab.arg(rialto().get_program()).args(arguments).current_dir(&folder);
    must_say(&succeeds(&mut lab), &["traded before the failover", "traded after the failover"]);
}

#[test]
fn three_commands_a_host_lead_to_trades_over_ouch_fix_and_rest_at_one_address() {
    story(&[]);
}

mod long {
    #[test]
    fn two_options_of_init_make_a_venue_with_dpdk_and_aeron() {
        super::story(&["dpdk-aeron"]);
    }

    #[test]
    fn with_dpdk_the_address_of_fix_and_api_follows_the_leader_too() {
        super::story(&["dpdk"]);
    }
}
