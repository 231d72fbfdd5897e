//! The two messages of `rialto join`, between a new host and the node that made its token.
//!
//! The new host sends a fresh public key, with an HMAC under the token's secret. The node answers
//! with the venue's files, sealed to that key and the secret (RFC 9180, mode PSK). So each side
//! proves that it knows the token, the links in between learn nothing, and a recorded join cannot
//! be opened with the used token.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use hmac::{Hmac, KeyInit as _, Mac as _};
use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256;
use hpke::{Deserializable as _, Kem as _, OpModeR, OpModeS, PskBundle, Serializable as _};
use rialto_event_store::Identity;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::token::Token;

type Kem = X25519HkdfSha256;

/// The first bytes that a new host sends to a link. They differ from those of TLS.
pub const GREETING: &[u8; 14] = b"RIALTO-JOIN-1\n";
/// The most bytes of files that a new host gets.
pub const FILES_BYTES_MAX: usize = 64 << 20;
/// The longest answer: the files, escaped in JSON and then written in hexadecimal digits.
pub const ANSWER_BYTES_MAX: u32 = 512 << 20;

/// The request of a new host. All of it is public.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Application {
    pub(super) exchange: [u8; 16],
    /// The host that made the token, and alone can answer.
    pub maker: u32,
    pub(super) host: u32,
    pub(super) key: [u8; 32],
    pub(super) proof: [u8; 32],
}

impl Application {
    fn mac(&self, token: &Token) -> Hmac<Sha256> {
        let mut mac = Hmac::new_from_slice(&token.secret).expect("a key of any length");
        let maker = self.maker.to_be_bytes();
        let host = self.host.to_be_bytes();
        for part in [&GREETING[..], &self.exchange, &maker, &host, &self.key] {
            mac.update(part);
        }
        mac
    }

    pub(super) fn is_proved_by(&self, token: &Token) -> bool {
        self.mac(token).verify_slice(&self.proof).is_ok()
    }

    /// Seals the files for the sender. `None` if its key is invalid.
    pub(super) fn seal(&self, token: &Token, files: &Files) -> Option<String> {
        let key = <Kem as hpke::Kem>::PublicKey::from_bytes(&self.key).ok()?;
        let mode = OpModeS::Psk(PskBundle::new(&token.secret, GREETING).ok()?);
        let text = serde_json::to_vec(files).ok()?;
        let (once, sealed) = hpke::single_shot_seal::<ChaCha20Poly1305, HkdfSha256, Kem>(
            &mode,
            &key,
            GREETING,
            &text,
            &self.proof,
        )
        .ok()?;
        Some(hex::encode(&once.to_bytes()) + &hex::encode(&sealed))
    }
}

/// The files that a new host gets.
#[derive(Default, Serialize, Deserialize)]
pub struct Files {
    /// The text of `node.toml`.
    pub config: String,
    /// The text of the market file.
    pub market: String,
    /// The text of the cluster key's file.
    pub cluster_key: String,
    /// The text of the list of hosts, if hosts were added or removed.
    pub hosts: Option<String>,
    /// The text of the access file.
    pub access: Option<String>,
    /// The exchange's id and generation.
    pub identity: Option<Identity>,
    /// The certificates and keys that `node.toml` names.
    pub named: BTreeMap<PathBuf, String>,
}

impl fmt::Debug for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Files(..)")
    }
}

/// The random seed of the key pair of one join.
pub struct JoinKey(pub [u8; 32]);

impl fmt::Debug for JoinKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinKey(..)")
    }
}

impl JoinKey {
    /// The request for the files.
    #[must_use]
    pub fn apply(&self, token: &Token) -> Application {
        let key = Kem::derive_keypair(&self.0).1.to_bytes().into();
        let &Token { exchange, maker, host, .. } = token;
        let unproved = Application { exchange, maker, host, key, proof: [0; 32] };
        Application { proof: unproved.mac(token).finalize().into_bytes().into(), ..unproved }
    }

    /// Opens the answer. `None` if its sender does not know the token, or it was changed.
    #[must_use]
    pub fn open(&self, token: &Token, answer: &str) -> Option<Files> {
        let bytes = hex::decode(answer)?;
        let (once, sealed) = bytes.split_at_checked(32)?;
        let once = <Kem as hpke::Kem>::EncappedKey::from_bytes(once).ok()?;
        let mode = OpModeR::Psk(PskBundle::new(&token.secret, GREETING).ok()?);
        let key = Kem::derive_keypair(&self.0).0;
        let proof = self.apply(token).proof;
        let text = hpke::single_shot_open::<ChaCha20Poly1305, HkdfSha256, Kem>(
            &mode, &key, &once, GREETING, sealed, &proof,
        );
        serde_json::from_slice(&text.ok()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_open_only_with_the_key_of_the_join_and_only_from_a_node_that_knows_the_token() {
        let address = "10.9.1.2:9200".parse().unwrap();
        let token = Token { exchange: [1; 16], maker: 1, host: 2, address, secret: [7; 32] };
        let (key, files) = (JoinKey([3; 32]), Files { market: "m".into(), ..Files::default() });
        let answer = key.apply(&token).seal(&token, &files).unwrap();
        assert_eq!(key.open(&token, &answer).unwrap().market, "m");
        assert!(JoinKey([4; 32]).open(&token, &answer).is_none());
        let guessed = Token { secret: [8; 32], ..token.clone() };
        assert!(key.open(&token, &key.apply(&token).seal(&guessed, &files).unwrap()).is_none());
        for length in [0, 1, 62, 64, answer.len() - 2] {
            assert!(key.open(&token, &answer[..length]).is_none());
        }
    }
}
