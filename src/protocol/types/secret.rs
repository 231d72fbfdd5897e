//! Port secrets, and the keyed verifiers that the exchange stores instead of them. Nothing here
//! prints, stores or generates a secret.
//!
//! The exchange generates each secret with 51 random bits. That makes a fast keyed hash sufficient,
//! and ten thousand ports can log in within seconds of a failover. A slow hash is only needed for
//! passwords that people choose.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::PortName;

/// The key that the nodes of a cluster share. Without it, the verifiers in the log reveal nothing.
///
/// A key that was read from a file is a ring: during a rotation it has several keys, of which one
/// is in use and all are accepted. Its clones share the ring, so that a running node can change it.
#[derive(Clone)]
pub struct ClusterKey(Keys);

#[derive(Clone)]
enum Keys {
    One([u8; ClusterKey::BYTES]),
    Ring(Arc<Ring>),
}

struct Ring {
    /// Never empty; the key in use is the first.
    keys: RwLock<Vec<[u8; ClusterKey::BYTES]>>,
    revision: AtomicU64,
}

/// The public name of a cluster key, derived from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[doc(hidden)]
pub struct KeyId(pub [u8; Self::BYTES]);

impl KeyId {
    /// Size in bytes.
    pub const BYTES: usize = 4;
    /// The purpose for which the key of [`KeyId::verifier`] is derived.
    pub const VERIFIERS: &str = "rialto verifiers 1";

    /// The verifier that names its cluster key: the id takes the place of the MAC's first bytes.
    /// `derived` is that key's derivation for [`KeyId::VERIFIERS`].
    #[must_use]
    pub fn verifier(self, derived: &[u8; 32], port: PortName, secret: &PortSecret) -> [u8; 32] {
        let mut verifier: [u8; 32] = port_mac(derived, port, secret).finalize().into_bytes().into();
        verifier[..Self::BYTES].copy_from_slice(&self.0);
        verifier
    }

    /// The key that a verifier names; random bytes for a verifier that names none.
    #[must_use]
    pub const fn of_verifier(&[a, b, c, d, ..]: &[u8; 32]) -> Self {
        Self([a, b, c, d])
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", u32::from_be_bytes(self.0))
    }
}

impl ClusterKey {
    /// Size of the key in bytes.
    pub const BYTES: usize = 32;

    /// The key with these bytes.
    #[must_use]
    pub const fn new(bytes: [u8; Self::BYTES]) -> Self {
        Self(Keys::One(bytes))
    }

    /// A ring that uses one key and also accepts the others.
    #[doc(hidden)]
    #[must_use]
    pub fn ring(in_use: [u8; Self::BYTES], others: &[[u8; Self::BYTES]]) -> Self {
        let keys = RwLock::new([&[in_use], others].concat());
        Self(Keys::Ring(Arc::new(Ring { keys, revision: AtomicU64::new(0) })))
    }

    /// Gives this ring and all its clones the keys of `other`. A key from [`ClusterKey::new`] is no
    /// ring and stays as it is.
    #[doc(hidden)]
    pub fn adopt(&self, other: &Self) {
        let Keys::Ring(ring) = &self.0 else { return };
        let keys = other.with(<[_]>::to_vec);
        *ring.keys.write().unwrap_or_else(PoisonError::into_inner) = keys;
        ring.revision.fetch_add(1, Ordering::Release);
    }

    /// Rises with each [`ClusterKey::adopt`]. Takes no lock.
    #[doc(hidden)]
    #[must_use]
    pub fn revision(&self) -> u64 {
        match &self.0 {
            Keys::One(_) => 0,
            Keys::Ring(ring) => ring.revision.load(Ordering::Acquire),
        }
    }

    /// Each key of the ring by itself, the one in use first.
    #[doc(hidden)]
    #[must_use]
    pub fn each(&self) -> Vec<Self> {
        self.with(|keys| keys.iter().copied().map(Self::new).collect())
    }

    /// The id of the key in use.
    #[doc(hidden)]
    #[must_use]
    pub fn id(&self) -> KeyId {
        KeyId::of_verifier(&self.derive(b"rialto key id"))
    }

    /// The verifier that a port's definition stores instead of the secret. That of a ring of
    /// several keys begins with the id of its key, which tells which ports still need that key.
    #[must_use]
    pub fn verifier(&self, port: PortName, secret: &PortSecret) -> [u8; 32] {
        let (key, is_alone) = self.with(|keys| (keys[0], keys.len() == 1));
        if is_alone {
            return port_mac(&key, port, secret).finalize().into_bytes().into();
        }
        let key = Self::new(key);
        key.id().verifier(&key.derive(KeyId::VERIFIERS.as_bytes()), port, secret)
    }

    /// Whether `verifier` was computed from `secret`. Takes equally long for either answer.
    #[must_use]
    pub fn verify(&self, port: PortName, secret: &PortSecret, verifier: &[u8; 32]) -> bool {
        let fits = |key: &[u8; Self::BYTES]| {
            let derived = Self::new(*key).derive(KeyId::VERIFIERS.as_bytes());
            let named = port_mac(&derived, port, secret);
            port_mac(key, port, secret).verify_slice(verifier).is_ok()
                | named.verify_truncated_right(&verifier[KeyId::BYTES..]).is_ok()
        };
        self.with(|keys| keys.iter().fold(false, |found, key| found | fits(key)))
    }

    /// Derives a key for another purpose. This key cannot be computed from it.
    ///
    /// # Panics
    /// Never: an HMAC takes a key of any length.
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> [u8; Self::BYTES] {
        let mut mac = self.with(|keys| hmac(&keys[0]));
        mac.update(purpose);
        mac.finalize().into_bytes().into()
    }

    fn with<T>(&self, read: impl FnOnce(&[[u8; Self::BYTES]]) -> T) -> T {
        match &self.0 {
            Keys::One(key) => read(std::slice::from_ref(key)),
            Keys::Ring(ring) => read(&ring.keys.read().unwrap_or_else(PoisonError::into_inner)),
        }
    }
}

fn hmac(key: &[u8; ClusterKey::BYTES]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("an HMAC takes a key of any length")
}

fn port_mac(key: &[u8; ClusterKey::BYTES], port: PortName, secret: &PortSecret) -> Hmac<Sha256> {
    let mut mac = hmac(key);
    mac.update(&port.upper().0);
    mac.update(&secret.0);
    mac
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
    fn a_ring_accepts_the_verifiers_of_all_its_keys_and_its_clones_follow_it() {
        let (port, secret) = (name("ALFA01"), PortSecret::new("K3Y").unwrap());
        let ring = ClusterKey::ring([7; 32], &[]);
        let (clone, old) = (ring.clone(), ring.verifier(port, &secret));
        assert_eq!(old, KEY.verifier(port, &secret));

        ring.adopt(&ClusterKey::ring([8; 32], &[[7; 32]]));
        let new = clone.verifier(port, &secret);
        assert_eq!(KeyId::of_verifier(&new), ClusterKey::new([8; 32]).id());
        assert!(clone.verify(port, &secret, &old) && clone.verify(port, &secret, &new));
        assert!(!clone.verify(port, &PortSecret::new("K3Z").unwrap(), &new));

        ring.adopt(&ClusterKey::new([8; 32]));
        assert!(!clone.verify(port, &secret, &old) && clone.verify(port, &secret, &new));
        assert_eq!(clone.revision(), 2);
    }

    #[test]
    fn debug_output_hides_key_and_secret() {
        assert_eq!(format!("{KEY:?}"), "ClusterKey(..)");
        assert_eq!(format!("{:?}", PortSecret::new("K3Y")), "Some(PortSecret(..))");
    }
}
