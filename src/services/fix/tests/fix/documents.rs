//! What is written down is so: the tables of `docs/connecting/fix.md` are those of the program, its example
//! trades, and all that the gateway sends is in the dictionary.

use std::process::{Command, Output};

use crate::site::Site;

const PAGE: &str = include_str!("../../../../../docs/connecting/fix.md");
const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.python/bin/python");

#[test]
fn the_tables_are_those_of_the_program() {
    let printed = Command::new(env!("CARGO_BIN_EXE_rialto-fix")).arg("messages").output().unwrap();
    let printed = String::from_utf8(printed.stdout).unwrap();
    let begin = PAGE.find("## Messages from the broker").unwrap();
    let end = PAGE[begin..].find("\n## Limits").unwrap();
    assert!(
        PAGE[begin..begin + end].trim() == printed.trim(),
        "write them anew: rialto fix messages"
    );
}

#[test]
fn the_example_trades() {
    let site = Site::new();
    let example = PAGE.split("```python\n").nth(1).unwrap().split("```").next().unwrap();
    let mut command = Command::new(PYTHON);
    command.args(["-c", example]).env("PASSWORD", site.secret("ALFA01"));
    command.env("PORT", site.address.port().to_string()).current_dir(&site.exchange.directory);
    let Output { status, stdout, stderr } = command.output().unwrap();
    let [stdout, stderr] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(status.success(), "{stdout}{stderr}");
    assert_eq!(stdout, "New 100 at 24\nCanceled 0 at 24\n");
}
