//! Runs the commands of the README's section "A first order" in their order, each in a terminal of
//! its own.

use std::fs;
use std::path::Path;

use crate::checkout::{Checkout, ROOT};

#[test]
fn commands_of_the_readme_lead_to_a_trade() {
    let readme = fs::read_to_string(Path::new(ROOT).join("README.md")).unwrap();
    let section =
        readme.split("\n## ").find(|section| section.starts_with("A first order")).unwrap();
    let blocks = section.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let text = blocks.collect::<String>().replace("\\\n", " ");
    let [build, init, run, feed, sell, buy] = text.lines().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!(build, "cargo build --release --workspace");

    let checkout = Checkout::new();
    checkout.start("init", init).finish();
    let node = checkout.start("node", run);
    node.wait_for("ready");
    let feed = checkout.start("feed", feed);
    feed.wait_for("joined");
    let sold = checkout.start("seller", sell).finish();
    assert!(sold.contains("accepted") && !sold.contains("executed"), "{sold}");
    let bought = checkout.start("buyer", buy).finish();
    assert!(bought.contains("accepted") && bought.contains("executed"), "{bought}");
    feed.wait_for("executed");
}
