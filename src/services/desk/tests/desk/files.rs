//! The staff file: the encodings that it takes, and errors without secrets.

use std::fs;
use std::io::Write as _;
use std::process::Command;

/// Adds Bob to a staff file with these contents. Returns the new file, or the error.
fn add_bob(contents: &[u8]) -> Result<String, String> {
    let mut staff = tempfile::NamedTempFile::new().unwrap();
    staff.write_all(contents).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-desk"));
    command.args(["person", "Bob", "--scope", "treasury", "--staff"]).arg(staff.path());
    let output = command.output().unwrap();
    if output.status.success() {
        Ok(fs::read_to_string(staff.path()).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

#[test]
fn a_staff_file_may_have_a_byte_order_mark() {
    let text = "\u{feff}[[person]]\r\nname = \"Ann\"\r\nscopes = []\r\nsha256 = \"00\"\r\n";
    let utf16: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for contents in [text.as_bytes(), &utf16] {
        let staff = add_bob(contents).unwrap();
        assert!(staff.contains("\"Ann\"") && staff.contains("\"Bob\""), "{staff}");
    }
}

#[test]
fn an_error_in_a_staff_file_names_the_line_and_prints_no_secret() {
    for line in ["sha256 = \"c0ffee", "scopes = \"c0ffee\"", "scopes = [\"c0ffee\"]"] {
        let error = add_bob(format!("[[person]]\n{line}\n").as_bytes()).unwrap_err();
        assert!(error.contains("line 2") && !error.contains("c0ffee"), "{error}");
    }
}
