//! The files of released venues, which `tests/released/venue-*/README.md` describe.

use rialto_harness::{Scratch, rialto, succeeds};

fn open(scenario: &str, files: &str) {
    let folder = Scratch::on_disk();
    let mut lab = rialto_harness::command("sh");
    lab.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
    lab.args(["hwconfig/lab.sh", "tests/released/venue.sh", scenario]);
    lab.arg(rialto().get_program()).arg(files);
    succeeds(lab.arg(&*folder));
}

#[test]
fn stopped_and_killed_hosts_of_a_release_without_a_journal_keep_their_orders() {
    open("open-disk", "tests/released/venue-disk/files.tar.xz");
}

#[test]
fn after_a_power_cut_the_journals_of_a_release_give_back_every_confirmed_order() {
    open("open-journal", "tests/released/venue-8/files.tar.xz");
}

mod long {
    use std::process::Command;

    use rialto_harness::output;

    use super::open;

    #[test]
    fn released_hosts_trade_again_their_token_joins_and_their_backup_restores() {
        open("open-3", "tests/released/venue-3/files.tar.gz");
    }

    #[test]
    fn a_venue_of_version_4_keeps_its_parked_orders_actions_sessions_and_archive() {
        open("open-4", "tests/released/venue-4/files.tar.xz");
    }

    #[test]
    fn a_venue_of_version_5_keeps_its_parked_orders_actions_sessions_and_archive() {
        open("open-4", "tests/released/venue-5/files.tar.xz");
    }

    #[test]
    fn a_venue_of_version_5_keeps_its_tax_lots_removed_days_and_shared_backups() {
        open("open-5", "tests/released/venue-5/days.tar.xz");
    }

    #[test]
    fn a_venue_of_version_6_keeps_its_break_its_stops_limit_and_the_record_of_its_copies() {
        open("open-6", "tests/released/venue-6/files.tar.xz");
    }

    #[test]
    fn a_venue_of_version_7_keeps_its_halt_its_scrub_records_and_its_quorum_after_a_crash() {
        open("open-7", "tests/released/venue-7/files.tar.xz");
    }

    #[test]
    fn a_venue_of_version_8_keeps_its_fix_orders_its_carried_numbers_and_its_sign_out() {
        open("open-8", "tests/released/venue-8/files.tar.xz");
    }

    #[test]
    fn a_venue_with_durability_disk_goes_back_to_the_last_release() {
        go_back("back-disk");
    }

    #[test]
    fn a_venue_with_durability_memory_goes_back_to_the_last_release() {
        go_back("back-memory");
    }

    fn go_back(scenario: &str) {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/released/program.sh");
        open(scenario, output(&mut Command::new(script)).unwrap().trim());
    }
}
