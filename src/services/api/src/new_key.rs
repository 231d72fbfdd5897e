//! `rialto api key`: appends a new key to the keys file.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use rialto_broker::failure::Failure;
use rialto_protocol::types::AccountId;
use rialto_text::cidr::Network;
use rialto_text::file;

use crate::keys::{self, SECRET_BYTES, Scope, random_hex};

/// Mode of a new keys file.
const OWNER_ONLY: u32 = 0o600;

/// Arguments of `rialto api key`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto api key --keys keys.toml --account 1001 --scope trade --network 192.0.2.0/24\n\n\
    Appends the key to the file, which is created if necessary, and prints the key's id and \
    secret. A server that uses the file accepts the key within a second. To revoke a key, remove \
    it from the file.")]
pub(crate) struct Args {
    /// The keys file.
    #[arg(long, value_name = "FILE")]
    keys: PathBuf,
    /// The account that the key belongs to.
    #[arg(long, value_name = "NUMBER", value_parser = keys::account)]
    account: AccountId,
    /// The key's permissions.
    #[arg(long, value_enum, default_value = "read")]
    scope: Scope,
    /// Allow requests only from this network, in CIDR notation; repeatable [default: any address].
    #[arg(long, value_name = "ADDRESS/BITS", value_parser = network)]
    network: Vec<String>,
}

fn network(text: &str) -> Result<String, String> {
    Network::from_str(text).map(|_| text.to_owned())
}

/// Creates a key.
pub(crate) fn create(args: &Args) -> Result<(), Failure> {
    let (id, secret) = (random_hex(8)?, random_hex(SECRET_BYTES)?);
    let scopes = if args.scope == Scope::Trade { r#""read", "trade""# } else { r#""read""# };
    let networks: Vec<_> = args.network.iter().map(|network| format!("\"{network}\"")).collect();
    let entry = format!(
        "[[key]]\nid = \"{id}\"\nsecret = \"{secret}\"\naccount = {}\n\
         scopes = [{scopes}]\nnetworks = [{}]\n",
        args.account,
        networks.join(", ")
    );
    let invalid = |why: String| Failure::File { path: args.keys.clone(), why };
    if args.keys.exists() {
        // Validate first, so that the key is never appended to some other kind of file.
        let text = keys::read(&args.keys).map_err(invalid)?;
        keys::parse(&text).map_err(invalid)?;
        let why = "no key can be appended to `key = [...]`; write each key as a table [[key]]";
        keys::parse(&format!("{text}\n{entry}")).map_err(|_| invalid(why.to_owned()))?;
    }
    append(&args.keys, &entry).map_err(|error| invalid(error.to_string()))?;
    writeln!(io::stdout(), "id     {id}\nsecret {secret}")?;
    Ok(())
}

/// Appends the whole entry or nothing: half an entry would make the file invalid.
fn append(path: &Path, entry: &str) -> io::Result<()> {
    let file =
        OpenOptions::new().create(true).read(true).append(true).mode(OWNER_ONLY).open(path)?;
    let length = file.metadata()?.len();
    file::append(&file, entry).or_else(|error| file.set_len(length).and(Err(error)))?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const OLD: &str = "[[key]]\nid = \"a\"\nsecret = \"5bdcc146bf60754e6a042426089575c7\"\n\
        account = 1\nscopes = [\"read\"]";

    /// Adds a key to a file with these bytes. Returns the number of keys, or the error.
    fn add_to(bytes: &[u8]) -> Result<usize, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, bytes).unwrap();
        let (keys, account) = (file.path().to_owned(), AccountId(2));
        if let Err(error) = create(&Args { keys, account, scope: Scope::Read, network: vec![] }) {
            assert_eq!(fs::read(&file).unwrap(), bytes);
            return Err(error.to_string());
        }
        assert!(fs::read(&file).unwrap().starts_with(bytes));
        Ok(keys::parse(&keys::read(file.path()).unwrap()).unwrap().len())
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_key_is_appended_in_the_encoding_of_the_file_also_without_a_last_line_break() {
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
