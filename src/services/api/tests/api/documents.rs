//! The documentation is true: the examples of `docs/connecting` run, and the committed `OpenAPI`
//! document is that of the program.

use std::collections::HashSet;
use std::fs;
use std::process::Command;

use rialto_harness::{installed, prints, python};

use crate::site::ApiVenue;

const PAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/connecting");
pub(crate) const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../examples/ccxt");
const OPENAPI: &str = include_str!("../../openapi.json");

/// The first block of code in this language that has `word`.
pub(crate) fn example(language: &str, word: &str) -> String {
    let read = |name| fs::read_to_string(format!("{PAGES}/{name}.md")).unwrap();
    let page = ["api", "signatures", "streams"].map(read).concat();
    let begin = format!("```{language}\n");
    let blocks = page.split(&begin).skip(1);
    let mut blocks = blocks.filter_map(|block| block.split("```").next());
    blocks.find(|block| block.contains(word)).unwrap().to_owned()
}

#[test]
fn the_examples_with_curl_python_and_ccxt_trade() {
    let site = ApiVenue::new();
    let (key, secret) = site.trader.key.clone().unwrap();
    let run = |mut command: Command, text: &str| {
        command.args(["-c", text]).env("KEY", &key).env("SECRET", &secret);
        command.env("PYTHONPATH", CLIENTS).env("PYTHONDONTWRITEBYTECODE", "1");
        command.env("RIALTO", format!("http://{}", site.address));
        prints(&mut command)
    };
    let placed = run(Command::new("bash"), &example("sh", "X-SIGNATURE"));
    assert!(placed.contains("\"status\":\"NEW\""), "{placed}");
    assert_eq!(
        run(installed("python3", "python3"), &example("python", "X-SIGNATURE")),
        "NEW CANCELED\n"
    );
    let by_ccxt = run(python(), &example("python", "import Rialto"));
    assert_eq!(by_ccxt, "[[24.0, 110.0]]\nopen canceled\n");
    // All else that the class has.
    assert_eq!(run(python(), include_str!("ccxt.py")), "fine\n");
}

#[test]
fn the_committed_document_is_that_of_the_program() {
    let printed = prints(Command::new(env!("CARGO_BIN_EXE_rialto-api")).arg("openapi"));
    assert!(
        printed == OPENAPI,
        "write it anew: rialto api openapi > src/services/api/openapi.json"
    );
    // Programs that are made of the document have a function for each id.
    let ids: Vec<_> = OPENAPI.lines().filter(|line| line.contains("\"operationId\"")).collect();
    assert_eq!(ids.iter().collect::<HashSet<_>>().len(), ids.len(), "{ids:?}");
    let site = ApiVenue::new();
    assert_eq!(site.anybody().get("/openapi.json").body, OPENAPI.trim_end().as_bytes());
}
