//! Appends a new key to a keys file.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use rialto_broker::failure::Failure;
use rialto_control_plane::registry::api_keys::ApiKey;
use rialto_runtime::sys::disk::atomic_file::{OWNER_ONLY, rewrite};
use rialto_runtime::sys::disk::file::sync_output;
use rialto_text::file;

use crate::auth::keys;

/// Adds a generated key to the file, which is created if necessary.
pub(crate) fn add(path: &Path, key: &ApiKey) -> Result<(), Failure> {
    let id = &key.id;
    let secret = key.secret.as_deref().unwrap_or_default();
    let account = key.account;
    let scopes = if key.may_trade { r#""read", "trade""# } else { r#""read""# };
    let networks: Vec<_> = key.networks.iter().map(|network| format!("\"{network}\"")).collect();
    let entry = format!(
        "[[key]]\nid = \"{id}\"\nsecret = \"{secret}\"\naccount = {account}\n\
         scopes = [{scopes}]\nnetworks = [{}]\n",
        networks.join(", ")
    );
    let invalid = |why: String| Failure::File { path: path.to_owned(), why };
    if path.exists() {
        // Validate first, so that the key is never appended to some other kind of file.
        let text = keys::read(path).map_err(invalid)?;
        keys::parse(&text).map_err(invalid)?;
        let why = "no key can be appended to `key = [...]`; write each key as a table [[key]]";
        keys::parse(&format!("{text}\n{entry}")).map_err(|_| invalid(why.to_owned()))?;
    }
    rialto_runtime::sys::owner::become_owner(path);
    append(path, &entry).map_err(|error| invalid(error.to_string()))
}

/// Appends the whole entry or nothing: half an entry would make the file invalid.
fn append(path: &Path, entry: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).mode(OWNER_ONLY).open(path)?;
    let bytes = fs::read(path)?;
    let old = file::decode(&bytes).map_err(io::Error::other)?;
    let line_break = if old.is_empty() || old.ends_with('\n') { "" } else { "\n" };
    let added = format!("{line_break}{entry}");
    if str::from_utf8(&bytes).is_err() {
        // The entry is UTF-8, so a file in UTF-16 is converted.
        return rewrite(path, format!("{old}{added}").as_bytes());
    }
    let length = file.metadata()?.len();
    file.write_all(added.as_bytes()).or_else(|error| file.set_len(length).and(Err(error)))?;
    sync_output(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "[[key]]\nid = \"a\"\nsecret = \"5bdcc146bf60754e6a042426089575c7\"\n\
        account = 1\nscopes = [\"read\"]";

    /// Adds a key to a file with these bytes. Returns the number of keys, or the error.
    fn add_to(bytes: &[u8]) -> Result<usize, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, bytes).unwrap();
        if let Err(error) = add(file.path(), &ApiKey::generate(2, false).unwrap()) {
            assert_eq!(fs::read(&file).unwrap(), bytes);
            return Err(error.to_string());
        }
        assert!(file::read(file.path()).unwrap().starts_with(&file::decode(bytes).unwrap()));
        Ok(keys::parse(&keys::read(file.path()).unwrap()).unwrap().len())
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_key_is_added_to_a_file_in_any_encoding_also_without_a_last_line_break() {
        let windows = format!("\u{feff}{}", OLD.replace('\n', "\r\n"));
        for bytes in [
            OLD.into(),
            format!("{OLD}\n# a comment").into(),
            windows.clone().into(),
            utf16(&windows, u16::to_le_bytes),
            utf16(&windows, u16::to_be_bytes),
        ] {
            assert_eq!(add_to(&bytes), Ok(2));
        }
    }

    #[test]
    fn a_file_that_a_key_would_break_stays_as_it_is() {
        for (bytes, cause) in [
            (b"key = []".to_vec(), "write each key as a table"),
            (utf16(OLD, u16::to_le_bytes), "save the file as UTF-8"),
            (b"[node]\n".to_vec(), "line 1"),
        ] {
            let error = add_to(&bytes).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
