//! `rialto migrate` on the logs and files that a release wrote.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rialto::agent::real_time;
use rialto_harness::{Node, eventually, must_say, rialto, run, succeeds};

use crate::replay::stop_and_replay;
use crate::storage::released::site_of;
use crate::trading::operator::Operator;

const FILES: [(&str, &str); 3] = [
    ("--keys", "api/tests/released-keys.toml"),
    ("--staff", "desk/tests/released/staff.toml"),
    ("--journal", "desk/tests/released/desk.db"),
];

#[test]
fn a_released_node_becomes_a_venue_with_its_keys_staff_and_references() {
    let mut node = Node::start_at(site_of("format-2"));
    let config = node.site.config();
    let on_host = |words: &[&str]| run(rialto().args(words).arg("--config").arg(&config));
    let done = |words: &[&str]| succeeds(rialto().args(words).arg("--config").arg(&config));
    let released = fs::read_to_string(&config).unwrap();
    let (is_done, said) = on_host(&["migrate"]);
    assert!(!is_done && said.contains("rialto cluster activate 3"), "{said}");
    done(&["cluster", "activate", "3"]);
    eventually("the log has version 3", || on_host(&["migrate", "--dry-run"]).0);
    assert_eq!(fs::read_to_string(&config).unwrap(), released);
    let beside = config.with_file_name("keys.toml");
    fs::write(
        &config,
        format!("{released}\n[api]\narguments = ['--keys', '{}']", beside.display()),
    )
    .unwrap();
    must_say(&on_host(&["migrate"]).1, &["keys.toml lies beside the node's own files"]);
    fs::write(&config, &released).unwrap();
    must_say(&done(&["migrate"]), &["[venue]", "Restart this node"]);
    node.stop_in_order();
    node.start_again();

    let (mut migrate, mut copies) = (vec!["migrate".to_owned()], Vec::new());
    for (option, file) in FILES {
        let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/services").join(file);
        let copy = node.site.disk.join(from.file_name().unwrap());
        fs::copy(&from, &copy).unwrap();
        fs::set_permissions(&copy, Permissions::from_mode(0o600)).unwrap();
        migrate.extend([option.to_owned(), copy.display().to_string()]);
        copies.push((from, copy));
    }
    let migrate: Vec<_> = migrate.iter().map(String::as_str).collect();
    must_say(&done(&[&migrate[..], &["--dry-run"]].concat()), &["2 references would be known"]);
    assert!(copies.iter().all(|(from, copy)| fs::read(from).unwrap() == fs::read(copy).unwrap()));
    assert!(!done(&["api", "key", "list"]).contains("47cff22c61e9ee6e"));
    for _ in 0..2 {
        must_say(&done(&migrate), &["2 references are known", "not run by the node: api, fix"]);
        must_say(&done(&["api", "key", "list"]), &["47cff22c61e9ee6e", "5fb5931ecd8ddc04"]);
    }

    let mut operator = Operator::login(&node);
    let first = real_time().0;
    operator.next_request = first;
    operator.transfers(1001, 1, 4711);
    operator.must_hear(&[&format!("{first}: refused RepeatedReference")]);
    operator.transfers(1001, 1, 4713);
    must_say(&operator.hears(), &["account 1001 +1 is"]);
    stop_and_replay(&mut node);
}
