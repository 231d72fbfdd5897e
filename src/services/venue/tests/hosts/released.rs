//! The files of released venues, which `tests/released/venue-*/README.md` describe.

mod long {
    use std::process::Command;

    use rialto_site::{Scratch, output, rialto, succeeds};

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
    fn a_venue_goes_back_to_the_last_release_until_newer_rules_are_activated() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/released/program.sh");
        open("back", output(Command::new(script).arg("0.1.6")).unwrap().trim());
    }

    #[test]
    fn a_venue_of_version_6_goes_back_to_its_release() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/released/program.sh");
        open("back", output(Command::new(script).arg("0.1.5")).unwrap().trim());
    }

    #[test]
    fn a_venue_of_version_5_goes_back_to_its_release() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/released/program.sh");
        open("back", output(Command::new(script).arg("0.1.4")).unwrap().trim());
    }

    fn open(scenario: &str, files: &str) {
        let folder = Scratch::on_disk();
        let mut lab = rialto_site::command("sh");
        lab.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
        lab.args(["hwconfig/lab.sh", "tests/released/venue.sh", scenario]);
        lab.arg(rialto().get_program()).arg(files);
        succeeds(lab.arg(&*folder));
    }
}
