//! Checks `docs/connecting/tutorial.md`: its Rust blocks are parts of `examples/broker.rs`, and its
//! commands make that program print what the page shows.

use std::collections::HashMap;
use std::path::Path;
use std::process::ExitCode;
use std::{env, fs};

use crate::checkout::{Checkout, ROOT};

#[path = "../../examples/broker.rs"]
mod broker;

/// Set when this test program stands in for the example, which `cargo test` does not always build.
const AS_EXAMPLE: &str = "RIALTO_TUTORIAL_AS_EXAMPLE";

#[test]
fn every_rust_block_is_part_of_the_example() {
    let example = fs::read_to_string(Path::new(ROOT).join("examples/broker.rs")).unwrap();
    let blocks = blocks("rust");
    assert!(!blocks.is_empty());
    for block in blocks {
        assert!(example.contains(&block), "examples/broker.rs lacks\n{block}");
    }
}

#[test]
fn the_example_trades_twice_on_one_day() {
    if env::var_os(AS_EXAMPLE).is_some() {
        return assert_eq!(broker::main(), ExitCode::SUCCESS);
    }
    let commands = blocks("sh").concat().replace("\\\n", " ");
    let [build, init, node, example, sell] =
        commands.lines().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!(build, "make build");
    let secret = example.strip_suffix(" cargo run -p rialto-client --example tutorial").unwrap();
    let example = format!(
        "env {secret} {AS_EXAMPLE}=1 '{}' --exact tutorial::the_example_trades_twice_on_one_day \
         --nocapture --quiet",
        env::current_exe().unwrap().display()
    );
    let shown = blocks("text").into_iter().find(|block| block.starts_with("logged in")).unwrap();

    let checkout = Checkout::new();
    checkout.start("init", init).finish();
    let node = checkout.start("node", node);
    node.wait_for("ready");
    for _ in 0..2 {
        let broker = checkout.start("broker", &example);
        broker.wait_for("waiting for a seller");
        checkout.start("seller", sell).finish();
        let output = broker.finish();
        // The test harness prints its own lines before and after the example's.
        let printed = &output[output.find("logged in").unwrap()..output.find("\n.").unwrap()];
        assert_eq!(without_ids(printed), without_ids(&shown), "{output}");
    }
}

/// The page's blocks of code in a language.
fn blocks(language: &str) -> Vec<String> {
    let page = fs::read_to_string(Path::new(ROOT).join("docs/connecting/tutorial.md")).unwrap();
    let fence = format!("```{language}\n");
    page.split(&fence).skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

/// The words of `text`, with each session, order and match number replaced by the place of its
/// first use, so that equal numbers stay equal.
fn without_ids(text: &str) -> Vec<String> {
    let (mut ids, mut previous) = (HashMap::new(), "");
    let words = text.split_whitespace().enumerate().map(|(place, word)| {
        let is_id = matches!(previous, "session" | "order" | "match");
        previous = word;
        if is_id { format!("#{}", ids.entry(word).or_insert(place)) } else { word.to_owned() }
    });
    words.collect()
}
