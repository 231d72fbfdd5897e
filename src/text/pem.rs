//! Certificates and private keys in PEM files. The parser's own errors quote a line, which can be
//! the whole key, so they are replaced.

use std::io;
use std::path::Path;

use rustls_pki_types::pem::{Error, PemObject as _};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use crate::file;

/// Reads all certificates in the file, which may have none.
///
/// # Errors
/// Those of [`file::read`], or the file is no valid PEM.
pub fn certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let text = file::read(path)?;
    CertificateDer::pem_slice_iter(text.as_bytes()).map(|item| item.map_err(redacted)).collect()
}

/// Reads the first private key in the file.
///
/// # Errors
/// Those of [`certificates`], or the file has no key.
pub fn private_key(path: &Path) -> io::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(file::read(path)?.as_bytes()).map_err(redacted)
}

fn redacted(error: Error) -> io::Error {
    file::invalid(match error {
        Error::NoItemsFound => return file::invalid(error),
        Error::IllegalSectionStart { .. } => "a -----BEGIN line must end after its five dashes",
        Error::MissingSectionEnd { .. } => "a -----BEGIN line has no matching -----END line",
        _ => "the text between -----BEGIN and -----END is no valid base64",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_windows_saves_it_and_never_quoted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            private_key(file.path()).map_err(|error| error.to_string())
        };
        let text = "\u{feff}-----BEGIN PRIVATE KEY-----\r\nAQID\r\n-----END PRIVATE KEY-----\r\n";
        assert_eq!(read(text).unwrap().secret_der(), [1, 2, 3]);
        let error = read("-----BEGIN PRIVATE KEY----- AQID\n").unwrap_err();
        assert_eq!(error, "a -----BEGIN line must end after its five dashes");
    }
}
