//! The files of a released venue, which `tests/released/venue-3/README.md` describes.

mod long {
    use std::process::Command;

    use rialto_site::{Scratch, rialto, succeeds};

    #[test]
    fn released_hosts_trade_again_their_token_joins_and_their_backup_restores() {
        let folder = Scratch::on_disk();
        let mut lab = Command::new("sh");
        lab.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
        lab.args(["hwconfig/lab.sh", "tests/released/venue.sh", "open"]);
        lab.arg(rialto().get_program()).arg("tests/released/venue-3/files.tar.gz");
        succeeds(lab.arg(&*folder));
    }
}
