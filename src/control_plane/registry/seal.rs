//! Encrypts the values of sealed tables with ChaCha20-Poly1305.
//!
//! A sealed value is the id of its cluster key, a random nonce, and the ciphertext with its tag.
//! Table and row key are authenticated with it, so a value cannot be moved to another row.

use rialto_protocol::types::{KeyId, Table};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use super::grant::random;
use super::{Grant, RegistryError};

/// The bytes that the log gets for a value.
pub(crate) fn seal(
    grant: &Grant,
    (table, key): (Table, &str),
    value: &[u8],
) -> Result<Vec<u8>, RegistryError> {
    let mut text = value.to_vec();
    if !table.is_sealed() {
        return Ok(text);
    }
    let found = grant.table_key(table, None);
    let (id, secret) = found.ok_or(RegistryError::NoKey { table, key: None })?;
    let nonce: [u8; NONCE_LEN] = random();
    cipher(&secret)
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), place(table, key), &mut text)
        .expect("a value is far shorter than the cipher's limit");
    Ok([&id.0[..], &nonce, &text].concat())
}

/// The value of bytes from the log.
pub(crate) fn open(
    grant: &Grant,
    (table, key): (Table, &str),
    stored: &[u8],
) -> Result<Vec<u8>, RegistryError> {
    if !table.is_sealed() {
        return Ok(stored.to_vec());
    }
    let why = "it was not sealed for this row";
    let forged = || RegistryError::Unreadable { table, key: key.to_owned(), why };
    let id = key_of(stored).ok_or_else(forged)?;
    let (nonce, text) = stored[KeyId::BYTES..].split_first_chunk().ok_or_else(forged)?;
    let found = grant.table_key(table, Some(id));
    let (_, secret) = found.ok_or(RegistryError::NoKey { table, key: Some(id) })?;
    let nonce = Nonce::assume_unique_for_key(*nonce);
    let mut text = text.to_vec();
    let value = cipher(&secret).open_in_place(nonce, place(table, key), &mut text);
    value.map(|value| value.to_vec()).map_err(|_| forged())
}

/// The cluster key that a sealed value names.
pub(crate) fn key_of(sealed: &[u8]) -> Option<KeyId> {
    sealed.first_chunk().copied().map(KeyId)
}

fn cipher(secret: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, secret).expect("its keys have 32 bytes"))
}

fn place(table: Table, key: &str) -> Aad<Vec<u8>> {
    Aad::from([&[table.0], key.as_bytes()].concat())
}
