//! Answers are those that the `OpenAPI` document promises, as others read it.

use std::process::Command;

use rialto_harness::{Scratch, prints, python};

use crate::site::ApiVenue;

#[test]
fn schemathesis_finds_no_answer_that_the_document_does_not_allow() {
    let seal = rialto_reports::OpenKey::generate().seal_key();
    let site = ApiVenue::with(&format!("api.applications_key = '{seal}'"));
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

#[test]
fn the_document_is_valid_and_a_client_that_is_generated_from_it_trades() {
    let (site, scratch) = (ApiVenue::with("api.rate = 100"), Scratch::on_disk());
    let (key, secret) = site.trader.key.clone().unwrap();
    let mut command = python();
    command.args(["-B", "-c", include_str!("generated.py")]).current_dir(&*scratch);
    command.env("RIALTO", format!("http://{}", site.address)).env("KEY", key).env("SECRET", secret);
    assert_eq!(prints(&mut command), "fine\n");
}
