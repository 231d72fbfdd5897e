//! Sealed personal data: written with a public key, read with the secret one (RFC 9180, mode base).
//!
//! So a process that takes applications from the internet cannot read earlier ones, and neither can
//! an intruder who has its key.

use std::fmt;
use std::str::FromStr;

use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256;
use hpke::{Deserializable as _, Kem as _, OpModeR, OpModeS, Serializable as _};
use rialto_text::hex;

type Kem = X25519HkdfSha256;

/// The purpose of every seal, so that sealed data of another program is not accepted.
const PURPOSE: &[u8] = b"rialto applicant";

/// The public key, which seals personal data.
#[derive(Clone)]
pub struct SealKey(<Kem as hpke::Kem>::PublicKey);

/// The secret key, which opens data sealed with its [`SealKey`]. Only [`OpenKey::reveal`] shows it.
#[derive(Clone)]
pub struct OpenKey(<Kem as hpke::Kem>::PrivateKey);

/// A key is invalid, or sealed data cannot be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The text is no valid key.
    #[error("a key has 64 hexadecimal digits; rialto report people key makes one")]
    Key,
    /// The data was sealed for another key, or is damaged.
    #[error("the personal data cannot be opened: it was sealed for another key, or is damaged")]
    Data,
}

impl OpenKey {
    /// A new key, from the system's randomness.
    #[must_use]
    pub fn generate() -> Self {
        Self(Kem::gen_keypair().0)
    }

    /// The public key that belongs to this one.
    #[must_use]
    pub fn seal_key(&self) -> SealKey {
        SealKey(Kem::sk_to_pk(&self.0))
    }

    /// The key as text, to keep in a file that only its owner reads.
    #[must_use]
    pub fn reveal(&self) -> String {
        hex::encode(&self.0.to_bytes())
    }

    /// Opens the data of an applicant.
    pub(super) fn open(&self, applicant: i64, sealed: &str) -> Result<Vec<u8>, SealError> {
        let bytes = hex::decode(sealed).ok_or(SealError::Data)?;
        let (key, data) = bytes.split_at_checked(KEY_BYTES).ok_or(SealError::Data)?;
        let key = <Kem as hpke::Kem>::EncappedKey::from_bytes(key).map_err(|_| SealError::Data)?;
        let about = applicant.to_be_bytes();
        let mode = OpModeR::Base;
        hpke::single_shot_open::<ChaCha20Poly1305, HkdfSha256, Kem>(
            &mode, &self.0, &key, PURPOSE, data, &about,
        )
        .map_err(|_| SealError::Data)
    }
}

/// Size of each key, and of the one-time key at the beginning of sealed data.
const KEY_BYTES: usize = 32;

impl SealKey {
    /// Seals the data of an applicant. It cannot be opened with the number of another applicant.
    pub(super) fn seal(&self, applicant: i64, data: &[u8]) -> Result<String, SealError> {
        let about = applicant.to_be_bytes();
        let (key, sealed) = hpke::single_shot_seal::<ChaCha20Poly1305, HkdfSha256, Kem>(
            &OpModeS::Base,
            &self.0,
            PURPOSE,
            data,
            &about,
        )
        .map_err(|_| SealError::Data)?;
        Ok(hex::encode(&key.to_bytes()) + &hex::encode(&sealed))
    }
}

impl FromStr for SealKey {
    type Err = SealError;

    fn from_str(text: &str) -> Result<Self, SealError> {
        let bytes = hex::decode(text.trim()).ok_or(SealError::Key)?;
        <Kem as hpke::Kem>::PublicKey::from_bytes(&bytes).map(Self).map_err(|_| SealError::Key)
    }
}

impl FromStr for OpenKey {
    type Err = SealError;

    fn from_str(text: &str) -> Result<Self, SealError> {
        let bytes = hex::decode(text.trim()).ok_or(SealError::Key)?;
        <Kem as hpke::Kem>::PrivateKey::from_bytes(&bytes).map(Self).map_err(|_| SealError::Key)
    }
}

impl fmt::Display for SealKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.0.to_bytes()))
    }
}

impl fmt::Debug for SealKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Debug for OpenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OpenKey(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_secret_key_opens_and_only_what_is_of_the_applicant() {
        let key = OpenKey::generate();
        let sealed = key.seal_key().seal(7, b"Ada").unwrap();
        assert!(!sealed.contains(&hex::encode(b"Ada")));
        assert_eq!(key.open(7, &sealed).unwrap(), b"Ada");
        assert_eq!(key.open(8, &sealed), Err(SealError::Data));
        assert_eq!(OpenKey::generate().open(7, &sealed), Err(SealError::Data));
        let last = if sealed.ends_with('0') { "1" } else { "0" };
        assert_eq!(
            key.open(7, &(sealed[..sealed.len() - 1].to_owned() + last)),
            Err(SealError::Data)
        );
        assert_eq!(key.open(7, "00"), Err(SealError::Data));
    }

    #[test]
    fn keys_are_read_as_they_are_written() {
        let key = OpenKey::generate();
        let read: OpenKey = format!("{}\n", key.reveal()).parse().unwrap();
        assert_eq!(read.seal_key().to_string(), key.seal_key().to_string());
        let seal_key: SealKey = key.seal_key().to_string().parse().unwrap();
        assert_eq!(read.open(1, &seal_key.seal(1, b"x").unwrap()).unwrap(), b"x");
        assert!("abc".parse::<OpenKey>().is_err() && "zz".parse::<SealKey>().is_err());
        assert!(!format!("{key:?}").contains(&key.reveal()));
    }
}
