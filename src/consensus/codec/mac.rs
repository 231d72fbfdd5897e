//! Authenticates messages. Version 1 has an HMAC-SHA-256 in its envelope. Version 2 has a serial
//! number in place of the cluster's, and ends with a keyed BLAKE3 hash of all bytes before it:
//! BLAKE3 hashes the chunks of one contiguous input in parallel. It needs no nonce, so a serial
//! number that repeats after a restart does not weaken it.

use std::fmt;
use std::mem::offset_of;

use hmac::{Hmac, KeyInit, Mac};
use rialto_protocol::types::ClusterKey;
use sha2::Sha256;
use zerocopy::{FromBytes, IntoBytes};

use super::{Codec, CodecError, ENVELOPE_BYTES, Envelope, MAGIC, VERSION};

pub(super) const MAC_BYTES: usize = 32;
const FIELDS_BYTES: usize = size_of::<Envelope>();
const VERSION_2: u8 = 2;

/// The version of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seal {
    /// Every release reads it.
    Version1,
    /// `serial` rises with each message of the sender, whichever host receives it.
    Version2 { serial: u64 },
}

/// The keys of both versions, derived from one key of the ring.
#[derive(Clone)]
pub(super) struct Keys {
    hmac: Hmac<Sha256>,
    blake3: [u8; blake3::KEY_LEN],
}

/// A message of this cluster whose MAC is right.
pub(super) struct Authenticated<'a> {
    /// The envelope, as version 1 has it.
    pub(super) envelope: Envelope,
    pub(super) seal: Seal,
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
    pub(super) fn begin(envelope: Envelope, seal: Seal, out: &mut Vec<u8>) {
        out.clear();
        match seal {
            Seal::Version1 => {
                out.extend_from_slice(envelope.as_bytes());
                out.resize(ENVELOPE_BYTES, 0);
            }
            Seal::Version2 { serial } => {
                let envelope = Envelope { version: VERSION_2, cluster: serial, ..envelope };
                out.extend_from_slice(envelope.as_bytes());
            }
        }
    }

    /// Completes a message with its MAC.
    pub(super) fn sign(&self, message: &mut Vec<u8>) {
        let in_use = &self.keys[0];
        if message[offset_of!(Envelope, version)] == VERSION_2 {
            let mac = blake3::keyed_hash(&in_use.blake3, message);
            message.extend_from_slice(mac.as_bytes());
        } else {
            let mac = in_use.hmac_of(message).finalize().into_bytes();
            message[FIELDS_BYTES..ENVELOPE_BYTES].copy_from_slice(&mac);
        }
    }

    /// Verifies the MAC of a message, with each key of the ring. Only the version is read before.
    pub(super) fn authenticate<'a>(
        &self,
        bytes: &'a [u8],
    ) -> Result<Authenticated<'a>, CodecError> {
        let after_mac = bytes.get(ENVELOPE_BYTES..).ok_or(CodecError::Short)?;
        let (envelope, _) = Envelope::read_from_prefix(bytes).map_err(|_| CodecError::Short)?;
        // Both libraries compare in constant time.
        let message = if envelope.version == VERSION_2 {
            let (signed, mac) = bytes.split_last_chunk::<MAC_BYTES>().ok_or(CodecError::Short)?;
            if !self.keys.iter().any(|keys| blake3::keyed_hash(&keys.blake3, signed) == *mac) {
                return Err(CodecError::Mac);
            }
            Authenticated {
                // The key depends on the cluster's number, so the MAC has proven that too.
                envelope: Envelope { version: VERSION, cluster: self.cluster, ..envelope },
                seal: Seal::Version2 { serial: envelope.cluster },
                rest: &signed[FIELDS_BYTES..],
            }
        } else {
            let mac = &bytes[FIELDS_BYTES..ENVELOPE_BYTES];
            if !self.keys.iter().any(|keys| keys.hmac_of(bytes).verify_slice(mac).is_ok()) {
                return Err(CodecError::Mac);
            }
            Authenticated { envelope, seal: Seal::Version1, rest: after_mac }
        };
        let Envelope { magic, version, cluster, .. } = message.envelope;
        if magic != MAGIC || version != VERSION || cluster != self.cluster {
            return Err(CodecError::Foreign);
        }
        Ok(message)
    }
}
