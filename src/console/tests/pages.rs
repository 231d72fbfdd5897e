//! Pages and completions of a program and of a companion, as bash uses them.

use std::fs;
use std::path::Path;
use std::process::Command as Process;

use clap::Command;

/// Prints what bash proposes for the last of the words.
const BASH: &str = r#"
    source "$1/bash-completion/completions/rialto"
    shift
    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
    _rialto_programs rialto "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
    echo "${COMPREPLY[*]}"
"#;

#[test]
fn subcommands_of_a_companion_have_pages_and_are_completed() {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pages");
    let card = Command::new("card").subcommands([Command::new("list"), Command::new("selftest")]);
    let companion = Command::new("rialto hw").subcommand(card);
    let program = Command::new("rialto").subcommands([Command::new("hw"), Command::new("run")]);
    rialto_console::manual::write("rialto", program, &directory).unwrap();
    rialto_console::manual::write("rialto-hw", companion, &directory).unwrap();
    rialto_console::manual::delegate("rialto", &[("hw", "rialto-hw")], &directory).unwrap();

    let page = fs::read_to_string(directory.join("man/man1/rialto-hw-card-list.1")).unwrap();
    assert!(page.contains("rialto hw card list"), "{page}");
    for (words, proposed) in [
        (&["rialto", "r"][..], "run"),
        (&["rialto", "hw", "ca"], "card"),
        (&["rialto", "hw", "card", "se"], "selftest"),
    ] {
        let mut bash = Process::new("bash");
        bash.args(["-c", BASH, "bash"]).arg(&directory).args(words);
        let said = String::from_utf8(bash.output().unwrap().stdout).unwrap();
        assert_eq!(said.trim(), proposed, "{words:?}");
    }
}
