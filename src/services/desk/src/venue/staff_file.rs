//! The staff file of a separate desk, which the migration reads and then replaces with a marker.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde::Deserialize;

use crate::error::DeskError;
use crate::files;
use crate::staff::Person;

/// The only key of the marker. Its value is the path of the venue's configuration.
const MIGRATED_TO: &str = "migrated_to";
/// The mode bits of the group and of other users.
const NOT_OF_OWNER: u32 = 0o077;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    person: Vec<Person>,
}

/// Reads the staff, and checks that every person can authenticate.
pub(super) fn read(path: &Path) -> Result<Vec<Person>, DeskError> {
    let invalid = |why: String| DeskError::Content { path: path.to_owned(), why };
    let file: File = rialto_text::toml::parse_secret(&read_private(path)?).map_err(invalid)?;
    let mut names = HashSet::new();
    for (index, person) in file.person.iter().enumerate() {
        if !person.is_valid() {
            return Err(invalid(format!(
                "[[person]] number {}: name must not be empty, and sha256 must have 64 hexadecimal \
                 digits; remove the entry, and add the person later with `rialto desk person`",
                index + 1
            )));
        }
        if !names.insert(person.name.to_lowercase()) {
            return Err(invalid(format!("duplicate staff name {:?}", person.name)));
        }
    }
    Ok(file.person)
}

/// Whether the file is the marker that an earlier run of the migration left.
pub(super) fn is_migrated(path: &Path) -> bool {
    let document = read_private(path).and_then(|text| files::parse(path, &text));
    document.is_ok_and(|document| document.contains_key(MIGRATED_TO))
}

/// Copies the file to `aside`, and replaces it with a marker that names the venue's configuration.
/// A separate desk refuses to start with the marker, so it cannot act beside the venue's desk.
pub(super) fn set_aside(path: &Path, aside: &Path, config: &Path) -> Result<(), DeskError> {
    files::replace(aside, &read_private(path)?, |_| Ok(()))?;
    let config = toml_edit::Value::from(config.display().to_string());
    files::replace(path, &format!("{MIGRATED_TO} = {config}\n"), |_| Ok(()))
}

/// Reads a file that only its owner may use.
fn read_private(path: &Path) -> Result<String, DeskError> {
    let failed = |source| DeskError::File { path: path.to_owned(), source };
    let mode = fs::metadata(path).map_err(failed)?.permissions().mode();
    if mode & NOT_OF_OWNER != 0 {
        let why = "its permissions are too open for a file with secrets; chmod 600 it".to_owned();
        return Err(DeskError::Content { path: path.to_owned(), why });
    }
    rialto_text::file::read(path).map_err(failed)
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    fn file_with(contents: impl AsRef<[u8]>) -> NamedTempFile {
        let file = NamedTempFile::new().unwrap();
        fs::write(&file, contents).unwrap();
        file
    }

    fn error_of(file: &NamedTempFile) -> String {
        read(file.path()).unwrap_err().to_string()
    }

    fn person(name: &str, hash_digits: usize) -> String {
        let hash = "0".repeat(hash_digits);
        format!("[[person]]\r\nname = \"{name}\"\r\nscopes = []\r\nsha256 = \"{hash}\"\r\n")
    }

    #[test]
    fn a_staff_file_may_have_a_byte_order_mark() {
        let text = format!("\u{feff}{}", person("Ann", 64));
        let utf16: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for contents in [text.as_bytes(), &utf16] {
            assert_eq!(read(file_with(contents).path()).unwrap()[0].name, "Ann");
        }
    }

    #[test]
    fn an_error_in_a_staff_file_names_the_line_and_prints_no_secret() {
        for line in ["sha256 = \"c0ffee", "scopes = \"c0ffee\"", "scopes = [\"c0ffee\"]"] {
            let error = error_of(&file_with(format!("[[person]]\n{line}\n")));
            assert!(error.contains("line 2") && !error.contains("c0ffee"), "{error}");
        }
    }

    #[test]
    fn a_short_hash_and_a_name_that_occurs_twice_are_refused() {
        let error = error_of(&file_with(person("Ann", 64) + &person("Bob", 63)));
        assert!(error.contains("[[person]] number 2: name must not be empty, and"), "{error}");
        let error = error_of(&file_with(person("Ann", 64) + &person("ANN", 64)));
        assert!(error.contains("duplicate staff name \"ANN\""), "{error}");
    }

    #[test]
    fn a_staff_file_that_others_can_read_is_refused() {
        let file = file_with(person("Ann", 64));
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
        assert!(error_of(&file).contains("chmod 600"));
    }
}
