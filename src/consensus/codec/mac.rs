//! Authenticates messages. A message ends with a keyed BLAKE3 hash of all bytes before it: BLAKE3
//! hashes the chunks of one contiguous input in parallel. It needs no nonce, so a serial number
//! that repeats after a restart does not weaken it.

use std::fmt;

use rialto_protocol::types::ClusterKey;
use zerocopy::{FromBytes, IntoBytes};

use super::{Codec, CodecError, Envelope, MAGIC, VERSION};

pub(super) const MAC_BYTES: usize = 32;

/// The key of the messages, derived from one key of the ring.
#[derive(Clone)]
pub(super) struct MessageKey([u8; blake3::KEY_LEN]);

/// A message of this cluster whose MAC is right.
pub(super) struct Authenticated<'a> {
    /// The envelope, without its serial number.
    pub(super) envelope: Envelope,
    pub(super) serial: u64,
    /// The descriptors and the payload.
    pub(super) rest: &'a [u8],
}

impl MessageKey {
    /// The key is derived for messages only, so that a verifier of a port can never pass as the
    /// MAC of a message.
    pub(super) fn new(cluster: u64, key: &ClusterKey) -> Self {
        let purpose = [b"rialto consensus 2".as_slice(), &cluster.to_le_bytes()].concat();
        Self(key.derive(&purpose))
    }

    fn mac_of(&self, bytes: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&self.0, bytes)
    }
}

impl fmt::Debug for MessageKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MessageKey").finish_non_exhaustive()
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
        let mac = self.keys[0].mac_of(message);
        message.extend_from_slice(mac.as_bytes());
    }

    /// Verifies the MAC of a message, with each key of the ring.
    pub(super) fn authenticate<'a>(
        &self,
        bytes: &'a [u8],
    ) -> Result<Authenticated<'a>, CodecError> {
        let (signed, mac) = bytes.split_last_chunk::<MAC_BYTES>().ok_or(CodecError::Short)?;
        let (envelope, rest) = Envelope::read_from_prefix(signed).map_err(|_| CodecError::Short)?;
        // The comparison takes constant time. The key depends on the cluster's number, so the MAC
        // proves that too.
        if !self.keys.iter().any(|key| key.mac_of(signed) == *mac) {
            return Err(CodecError::Mac);
        }
        if envelope.magic != MAGIC || envelope.version != VERSION {
            return Err(CodecError::Foreign);
        }
        let serial = envelope.serial;
        Ok(Authenticated { envelope: Envelope { serial: 0, ..envelope }, serial, rest })
    }

    /// An encoded message without its last `bytes` before the MAC, signed again.
    #[cfg(test)]
    pub(crate) fn shortened(&self, message: &[u8], bytes: usize) -> Vec<u8> {
        let mut shortened = message[..message.len() - MAC_BYTES - bytes].to_vec();
        self.sign(&mut shortened);
        shortened
    }
}
