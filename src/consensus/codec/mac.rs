//! Authenticates messages. A message ends with a keyed BLAKE3 hash of all bytes before it: BLAKE3
//! hashes the chunks of one contiguous input in parallel. It needs no nonce, so a serial number
//! that repeats after a restart does not weaken it.
//!
//! Messages of version 1 are never sent, but release 0.1.7 begins with them. They have the
//! cluster's number in place of the serial number, and an HMAC-SHA-256 after the envelope.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use rialto_protocol::types::ClusterKey;
use sha2::Sha256;
use zerocopy::{FromBytes, IntoBytes};

use super::{Codec, CodecError, ENVELOPE_BYTES, Envelope, MAGIC, VERSION};

pub(super) const MAC_BYTES: usize = 32;
const FIELDS_BYTES: usize = size_of::<Envelope>();
const VERSION_1: u8 = 1;

/// The version of a received message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    One,
    /// `serial` rises with each message of the sender, whichever host receives it.
    Two {
        serial: u64,
    },
}

/// The keys of both versions, derived from one key of the ring.
#[derive(Clone)]
pub(super) struct Keys {
    hmac: Hmac<Sha256>,
    blake3: [u8; blake3::KEY_LEN],
}

/// A message of this cluster whose MAC is right.
pub(super) struct Authenticated<'a> {
    /// The envelope, with the current version and without its serial number.
    pub(super) envelope: Envelope,
    pub(super) version: Version,
    /// The descriptors and the payload.
    pub(super) rest: &'a [u8],
}

impl Keys {
    /// The keys are derived for messages only, so that a verifier of a port can never pass as the
    /// MAC of a message.
    pub(super) fn new(cluster: u64, key: &ClusterKey) -> Self {
        let hmac = Hmac::new_from_slice(&key.derive(b"rialto consensus 1"));
        let purpose = [b"rialto consensus 2".as_slice(), &cluster.to_le_bytes()].concat();
        Self { hmac: hmac.expect("a key of any length"), blake3: key.derive(&purpose) }
    }

    /// The HMAC computation over a whole message of version 1, except its MAC field.
    fn hmac_of(&self, message: &[u8]) -> Hmac<Sha256> {
        let mac = self.hmac.clone().chain_update(&message[..FIELDS_BYTES]);
        mac.chain_update(&message[ENVELOPE_BYTES..])
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").finish_non_exhaustive()
    }
}

impl Codec {
    /// Replaces the contents of `out` by the beginning of a message.
    pub(super) fn begin(envelope: Envelope, serial: u64, out: &mut Vec<u8>) {
        out.clear();
        out.extend_from_slice(Envelope { serial, ..envelope }.as_bytes());
    }

    /// Completes a message with its MAC, under the key that is in use.
    pub(super) fn sign(&self, message: &mut Vec<u8>) {
        let mac = blake3::keyed_hash(&self.keys[0].blake3, message);
        message.extend_from_slice(mac.as_bytes());
    }

    /// Verifies the MAC of a message, with each key of the ring. Only the version is read before.
    pub(super) fn authenticate<'a>(
        &self,
        bytes: &'a [u8],
    ) -> Result<Authenticated<'a>, CodecError> {
        let (signed, mac) = bytes.split_last_chunk::<MAC_BYTES>().ok_or(CodecError::Short)?;
        let (envelope, rest) = Envelope::read_from_prefix(signed).map_err(|_| CodecError::Short)?;
        if envelope.version == VERSION_1 {
            return self.authenticate_version_1(envelope, bytes);
        }
        // The comparison takes constant time. The key depends on the cluster's number, so the MAC
        // proves that too.
        if !self.keys.iter().any(|keys| blake3::keyed_hash(&keys.blake3, signed) == *mac) {
            return Err(CodecError::Mac);
        }
        if envelope.magic != MAGIC || envelope.version != VERSION {
            return Err(CodecError::Foreign);
        }
        let version = Version::Two { serial: envelope.serial };
        Ok(Authenticated { envelope: Envelope { serial: 0, ..envelope }, version, rest })
    }

    /// `bytes` begin with `envelope`, and are long enough for a MAC after it.
    #[cold]
    fn authenticate_version_1<'a>(
        &self,
        envelope: Envelope,
        bytes: &'a [u8],
    ) -> Result<Authenticated<'a>, CodecError> {
        let mac = &bytes[FIELDS_BYTES..ENVELOPE_BYTES];
        if !self.keys.iter().any(|keys| keys.hmac_of(bytes).verify_slice(mac).is_ok()) {
            return Err(CodecError::Mac);
        }
        let cluster = envelope.serial;
        if envelope.magic != MAGIC || cluster != self.cluster {
            return Err(CodecError::Foreign);
        }
        Ok(Authenticated {
            envelope: Envelope { version: VERSION, serial: 0, ..envelope },
            version: Version::One,
            rest: &bytes[ENVELOPE_BYTES..],
        })
    }

    /// An encoded message as it would be in version 1.
    #[cfg(test)]
    pub(crate) fn in_version_1(&self, message: &[u8]) -> Vec<u8> {
        let signed = &message[..message.len() - MAC_BYTES];
        let (envelope, rest) = Envelope::read_from_prefix(signed).unwrap();
        let envelope = Envelope { version: VERSION_1, serial: self.cluster, ..envelope };
        let mut bytes = [envelope.as_bytes(), &[0; MAC_BYTES], rest].concat();
        let mac = self.keys[0].hmac_of(&bytes).finalize().into_bytes();
        bytes[FIELDS_BYTES..ENVELOPE_BYTES].copy_from_slice(&mac);
        bytes
    }
}
