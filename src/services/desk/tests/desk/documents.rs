//! The manual's examples work as shown.

use std::fs;
use std::path::Path;

use clap::Parser as _;
use rialto_desk::Arguments;

#[test]
fn every_command_of_the_manual_is_one() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/operating/desk.md");
    let page = fs::read_to_string(page).unwrap();
    let mut count = 0;
    for line in page.lines().filter(|line| line.starts_with("rialto desk ")) {
        let command = line.split(" #").next().unwrap();
        // Quoted text is a single argument, and may have quotes of the other kind.
        let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
        for letter in command.trim().chars().skip("rialto ".len()).chain([' ']) {
            match (quote, letter) {
                (None, '"' | '\'') => quote = Some(letter),
                (Some(open), letter) if open == letter => quote = None,
                (None, ' ') if word.is_empty() => {}
                (None, ' ') => words.push(std::mem::take(&mut word)),
                _ => word.push(letter),
            }
        }
        if let Err(error) = Arguments::try_parse_from(words) {
            panic!("{line}\n{error}");
        }
        count += 1;
    }
    assert!(count > 15, "only {count} commands were found");
}
