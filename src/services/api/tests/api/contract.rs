//! Answers are those that the `OpenAPI` document promises, as others read it.

use std::process::Command;

use crate::site::Site;

#[test]
fn schemathesis_finds_no_answer_that_the_document_does_not_allow() {
    let site = Site::new(&["--rate", "0"]);
    let (key, secret) = site.trader.key.clone().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/schemathesis/run.sh");
    let mut command = Command::new("sh");
    command.args([script, &format!("http://{}", site.address), &key, &secret]);
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let complaints = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}\n{complaints}");
    assert!(said.contains("passed"), "{said}");
}
