//! What is written down is so: the tables of `docs/connecting/fix.md` are those of the program, its
//! example trades, and all that the gateway sends is in the dictionary.

use std::process::Command;

use rialto_site::{prints, python};

use crate::site::Site;

fn page() -> String {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/connecting/fix.md");
    std::fs::read_to_string(path).unwrap()
}

#[test]
fn the_tables_are_those_of_the_program() {
    let printed = prints(Command::new(env!("CARGO_BIN_EXE_rialto-fix")).arg("messages"));
    let page = page();
    let begin = page.find("## Messages from the broker").unwrap();
    let end = page[begin..].find("\n## Limits").unwrap();
    assert!(
        page[begin..begin + end].trim() == printed.trim(),
        "write them anew: rialto fix messages"
    );
}

#[test]
fn the_example_trades() {
    let site = Site::new();
    let page = page();
    let example = page.split("```python\n").nth(1).unwrap().split("```").next().unwrap();
    let mut command = python();
    command.args(["-c", example]).env("PASSWORD", site.secret("ALFA01"));
    command.env("PORT", site.address.port().to_string()).current_dir(&site.exchange.directory);
    assert_eq!(prints(&mut command), "New 100 at 24\nCanceled 0 at 24\n");
}
