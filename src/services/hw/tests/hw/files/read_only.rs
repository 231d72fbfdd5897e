//! A kernel whose files cannot be written, as in many containers: every change fails with its
//! reason, and nothing is changed without an entry in the journal.

use std::process::Command;

use super::Copy;

/// Arguments: the program and the host's directory. `/sys` and `/proc` are mounted read-only.
const STORY: &str = r#"
    for files in "$2/sys" "$2/proc"; do
        mount --bind "$files" "$files"
        mount -o remount,bind,ro "$files"
    done
    "$1" --root "$2" apply --only swap,interrupts
    echo "apply: $?"
    "$1" --root "$2" revert
    echo "revert: $?"
"#;

#[test]
fn a_read_only_kernel_refuses_each_change() {
    let host = Copy::new("read-only");
    let before = host.files();
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "sh", "-c", STORY, "sh"]);
    let output = command.arg(env!("CARGO_BIN_EXE_rialto-hw")).arg(&host.root).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        said.contains("swappiness: 60 -> 1; FAILED: /proc/sys/vm/swappiness: Read-only"),
        "{said}"
    );
    assert!(said.contains("\n0 of ") && said.contains("apply: 2\n"), "{said}");
    assert!(said.ends_with("revert: 0\n"), "{said}");
    host.assert_is(&before, &said);
}

#[test]
fn nothing_is_changed_without_a_journal() {
    let host = Copy::new("no-journal");
    let before = host.files();
    // A file where the journal's directory should be.
    host.write("/var/lib", "");
    let (status, said) = host.hw(&["apply", "--only", "swap"]);
    assert_eq!(status, 3, "{said}");
    assert!(said.contains("var/lib/rialto-hw: "), "{said}");
    host.assert_is(&before, &said);
}
