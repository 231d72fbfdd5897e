//! The files that the desk of release 8613780 wrote go into the log of a venue.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rialto_admin::market::Administration;
use rialto_protocol::types::{AccountId, PortName};
use rialto_site::must_say;
use rusqlite::Connection;

use crate::venue::{Office, outcome, plan};

#[test]
fn staff_actions_and_the_cause_of_a_suspension_are_imported_once() {
    let office = Office::start(&plan(1));
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let [staff, journal] = ["staff.toml", "desk.db"].map(|name| {
        let copy = office.venue.directory(1).join(format!("old-{name}"));
        fs::write(&copy, fs::read(released.join(name)).unwrap()).unwrap();
        fs::set_permissions(&copy, Permissions::from_mode(0o600)).unwrap();
        copy.display().to_string()
    });
    // As if the open deposit had been proposed just now.
    let now = "DROP TRIGGER audit_is_not_changed; \
               UPDATE audit SET time = unixepoch() * 1000000000 WHERE action = 3";
    Connection::open(&journal).unwrap().execute_batch(now).unwrap();
    let migrate = ["migrate", "--staff", &staff, "--journal", &journal];
    office.done(1, &office.ann, &["halt", "--symbol", "ACME"]);
    let (audit, file) = (office.audit(1), fs::read(&staff).unwrap());

    let plan = office.operate(1, &[&migrate[..], &["--dry-run"]].concat());
    let damaged = ["migrate", "--staff", &staff, "--journal", &staff];
    must_say(&outcome(&mut office.command(1, &damaged)).unwrap_err(), &["not a database"]);
    assert_eq!((&office.audit(1), &fs::read(&staff).unwrap()), (&audit, &file));
    let told = office.operate(1, &migrate);
    assert_eq!(plan.replace("would ", ""), told);
    must_say(
        &told,
        &["import 3 actions and 11 rows", "give action 1 the number 4", "account 2001"],
    );

    let action = |number| office.say(1, &office.ann, &["action", number]).unwrap();
    assert_eq!([&action("4")["reason"], &action("2")["decision"]], ["complaint 5", "checked"]);
    let port = PortName::new("OPER01").unwrap();
    let node = Administration::new(&office.venue.config_file(1), port, "".as_ref()).unwrap();
    let causes = node.defined().unwrap().account(AccountId(2001)).unwrap().causes();
    assert_eq!(causes.to_string(), "compliance");
    office.done(1, &office.ann, &["approve", "3"]);
    assert_eq!([1, 2].map(|reference| office.payments(1, reference)), [0, 1]);

    // `person` follows the marker, and no stale copy brings a removed person back.
    assert_eq!(fs::read(format!("{staff}.migrated")).unwrap(), file);
    let mut remove = office.command(1, &["person", "One", "--remove", "--staff", &staff]);
    assert_eq!(outcome(remove.env_remove("RIALTO_CONFIG")).unwrap(), "removed One\n");
    office.ends_done(1, "5");
    let audit = office.audit(1);
    must_say(&office.operate(1, &migrate), &["the log has all rows"]);
    fs::write(&staff, file).unwrap();
    must_say(&office.operate(1, &migrate), &["skip \"One\""]);
    assert_eq!(office.audit(1), audit);
}
