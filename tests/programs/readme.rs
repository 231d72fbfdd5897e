//! Runs the commands of the README's section "A first order" in their order, each in a terminal of
//! its own.

use std::fs;
use std::path::Path;

use crate::checkout::{Checkout, ROOT};

/// All that the venue's terminal shows.
const CALM: &str = "rialto: this host runs until Ctrl-C
  OUCH  127.0.0.1:9001
  feed  239.9.9.9:9100
  FIX   127.0.0.1:9878
  page  http://127.0.0.1:8080/
Next, in another terminal: RIALTO top --config target/venue/node.toml
ready
^Crialto: stopped in order; the same command continues
";

#[test]
fn commands_of_the_readme_lead_to_a_trade() {
    let readme = fs::read_to_string(Path::new(ROOT).join("README.md")).unwrap();
    let section =
        readme.split("\n## ").find(|section| section.starts_with("A first order")).unwrap();
    let blocks = section.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let text = blocks.collect::<String>().replace("\\\n", " ");
    let [build, init, run, feed, sell, buy] = text.lines().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!(build, "make build");

    let checkout = Checkout::new();
    checkout.start("init", init).finish();
    let mut node = checkout.start_watched("node", run);
    node.wait_for("ready");
    let feed = checkout.start("feed", feed);
    feed.wait_for("joined");
    let sold = checkout.start("seller", sell).finish();
    assert!(sold.contains("accepted") && !sold.contains("executed"), "{sold}");
    let bought = checkout.start("buyer", buy).finish();
    assert!(bought.contains("accepted") && bought.contains("executed"), "{bought}");
    feed.wait_for("executed");

    let page = "curl -sS --retry 60 --retry-connrefused --retry-delay 1 http://127.0.0.1:8080/";
    assert!(checkout.start("page", page).finish().contains("Rialto"));
    node.press_ctrl_c();
    let program = fs::canonicalize(env!("CARGO_BIN_EXE_rialto")).unwrap();
    let shown = node.finish().replace('\r', "").replace("terminal: rialto", "terminal: RIALTO");
    assert_eq!(shown.replace(program.to_str().unwrap(), "RIALTO"), CALM);
}
