//! The documentation is true: the tables of the manual are those of the program, its example
//! trades, and the dictionary files are those that the program prints.

use std::process::Command;

use rialto_harness::{prints, python};

use crate::dictionary::OURS;
use crate::site::FixVenue;

fn page(name: &str) -> String {
    let path = format!("{}/../../../docs/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).unwrap()
}

#[test]
fn the_tables_are_those_of_the_program() {
    let printed = prints(Command::new(env!("CARGO_BIN_EXE_rialto-fix")).arg("messages"));
    let page = page("reference/fix-messages.md");
    let begin = page.find("## Messages from the broker").unwrap();
    assert!(page[begin..].trim() == printed.trim(), "write them anew: rialto fix messages");
}

#[test]
fn the_dictionaries_are_those_of_the_program() {
    for (version, name) in [("FIX.4.2", "FIX42"), ("FIX.4.4", "FIX44"), ("FIX.5.0SP2", "FIX50SP2")]
    {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-fix"));
        let path = format!("{OURS}/{name}-Rialto.xml");
        assert!(
            prints(command.args(["dictionary", version]))
                == std::fs::read_to_string(&path).unwrap(),
            "write it anew: rialto fix dictionary {version} > {path}"
        );
        prints(python().args([
            "-c",
            "import quickfix, sys; quickfix.DataDictionary(sys.argv[1])",
            &path,
        ]));
    }
}

#[test]
fn the_example_trades() {
    let site = FixVenue::new();
    let page = page("connecting/fix.md");
    let example = page.split("```python\n").nth(1).unwrap().split("```").next().unwrap();
    let example = example.replace("127.0.0.1", &site.address.ip().to_string());
    let mut command = python();
    command.args(["-c", &example]).env("PASSWORD", site.secret("ALFA01"));
    command.env("PORT", site.address.port().to_string()).current_dir(site.venue.directory(1));
    for _ in 0..2 {
        assert_eq!(prints(&mut command), "New 100 at 24\nCanceled 0 at 24\n");
    }
}
