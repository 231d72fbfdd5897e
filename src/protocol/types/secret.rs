//! Port secrets, and the keyed verifiers that the exchange stores instead of them. Nothing here
//! prints, stores or generates a secret.
//!
//! The exchange generates each secret with 51 random bits. That makes a fast keyed hash sufficient,
//! and ten thousand ports can log in within seconds of a failover. A slow hash is only needed for
//! passwords that people choose.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::PortName;

/// The key that the nodes of a cluster share. Without it, the verifiers in the log reveal nothing.
#[derive(Clone)]
pub struct ClusterKey([u8; Self::BYTES]);

impl ClusterKey {
    /// Size of the key in bytes.
    pub const BYTES: usize = 32;

    /// The key with these bytes.
    #[must_use]
    pub const fn new(bytes: [u8; Self::BYTES]) -> Self {
        Self(bytes)
    }

    /// The verifier that a port's definition stores instead of the secret.
    #[must_use]
    pub fn verifier(&self, port: PortName, secret: &PortSecret) -> [u8; 32] {
        self.mac(port, secret).finalize().into_bytes().into()
    }

    /// Whether `verifier` was computed from `secret`. Takes equally long for either answer.
    #[must_use]
    pub fn verify(&self, port: PortName, secret: &PortSecret, verifier: &[u8; 32]) -> bool {
        self.mac(port, secret).verify_slice(verifier).is_ok()
    }

    /// Derives a key for another purpose. This key cannot be computed from it.
    ///
    /// # Panics
    /// Never: an HMAC takes a key of any length.
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> [u8; Self::BYTES] {
        let mut mac: Hmac<Sha256> =
            Hmac::new_from_slice(&self.0).expect("an HMAC takes a key of any length");
        mac.update(purpose);
        mac.finalize().into_bytes().into()
    }

    fn mac(&self, port: PortName, secret: &PortSecret) -> Hmac<Sha256> {
        let mut mac = Hmac::new_from_slice(&self.0).expect("an HMAC takes a key of any length");
        mac.update(&port.upper().0);
        mac.update(&secret.0);
        mac
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterKey(..)")
    }
}

/// A port's login secret: the SoupBinTCP password, upper-cased and padded with spaces.
#[derive(Clone, PartialEq, Eq)]
pub struct PortSecret([u8; Self::BYTES]);

impl PortSecret {
    /// Size in a Login Request, in bytes.
    pub const BYTES: usize = 10;

    /// The secret that a Login Request carries; SoupBinTCP passwords do not distinguish case.
    #[must_use]
    pub const fn from_wire(mut password: [u8; Self::BYTES]) -> Self {
        password.make_ascii_uppercase();
        Self(password)
    }

    /// The secret written as text. `None` if it is empty, too long, or not letters and digits.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let fits = (1..=Self::BYTES).contains(&text.len());
        if !fits || !text.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return None;
        }
        let mut padded = [b' '; Self::BYTES];
        padded[..text.len()].copy_from_slice(text.as_bytes());
        Some(Self::from_wire(padded))
    }

    /// The secret as text, to give it to its owner.
    #[must_use]
    pub fn reveal(&self) -> String {
        String::from_utf8_lossy(&self.0).trim_end().to_owned()
    }
}

impl fmt::Debug for PortSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PortSecret(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ClusterKey = ClusterKey::new([7; 32]);

    fn name(text: &str) -> PortName {
        PortName::new(text).unwrap()
    }

    #[test]
    fn a_secret_is_verified_in_either_case() {
        let verifier = KEY.verifier(name("ALFA01"), &PortSecret::new("K3Y").unwrap());
        let typed = PortSecret::from_wire(*b"k3y       ");
        assert!(KEY.verify(name("alfa01"), &typed, &verifier));
    }

    #[test]
    fn another_secret_port_or_key_is_refused() {
        let secret = PortSecret::new("K3Y").unwrap();
        let verifier = KEY.verifier(name("ALFA01"), &secret);
        assert!(!KEY.verify(name("ALFA01"), &PortSecret::new("K3Z").unwrap(), &verifier));
        assert!(!KEY.verify(name("ALFA02"), &secret, &verifier));
        assert!(!ClusterKey::new([8; 32]).verify(name("ALFA01"), &secret, &verifier));
    }

    #[test]
    fn the_verifier_is_the_hmac_of_padded_name_and_secret() {
        // printf 'ALFA01K3Y       ' | openssl dgst -sha256 -mac HMAC -macopt hexkey:0707...07
        let verifier = KEY.verifier(name("ALFA01"), &PortSecret::new("k3y").unwrap());
        assert_eq!(verifier[..8], [0x83, 0x11, 0x15, 0xac, 0x58, 0xae, 0x4e, 0x05]);
    }

    #[test]
    fn debug_output_hides_key_and_secret() {
        assert_eq!(format!("{KEY:?}"), "ClusterKey(..)");
        assert_eq!(format!("{:?}", PortSecret::new("K3Y")), "Some(PortSecret(..))");
    }
}
