//! Moves the passwords of databases from a backup's `node.toml` to its file of keys, and back.

use std::collections::BTreeMap;

use rialto_config::venue::without_password;
use toml_edit::visit_mut::VisitMut;
use toml_edit::{DocumentMut, Formatted};

use crate::Failure;

/// The URLs with their passwords, by the same URLs without.
pub(crate) type Passwords = BTreeMap<String, String>;

/// A configuration, separated into what the backup gets and what the file of keys gets.
pub(super) struct Separated {
    pub(super) node_toml: String,
    pub(super) passwords: Passwords,
}

pub(super) fn separate(node_toml: &str) -> Result<Separated, Failure> {
    let mut passwords = Passwords::new();
    let node_toml = replace_strings(node_toml, |url| {
        let bare = without_password(url)?;
        passwords.insert(bare.clone(), url.to_owned());
        Some(bare)
    })?;
    Ok(Separated { node_toml, passwords })
}

/// Reverses [`separate`].
pub(crate) fn put_back(node_toml: &str, passwords: &Passwords) -> Result<String, Failure> {
    replace_strings(node_toml, |url| passwords.get(url).cloned())
}

/// Replaces each string for which `replace` has another, and keeps the comments.
fn replace_strings(
    text: &str,
    replace: impl FnMut(&str) -> Option<String>,
) -> Result<String, Failure> {
    // The parser's own message quotes the line, which may have a password.
    let mut document: DocumentMut = text.parse().map_err(|_| "node.toml is not valid TOML")?;
    Replacer(replace).visit_document_mut(&mut document);
    Ok(document.to_string())
}

struct Replacer<F>(F);

impl<F: FnMut(&str) -> Option<String>> VisitMut for Replacer<F> {
    fn visit_string_mut(&mut self, node: &mut Formatted<String>) {
        if let Some(text) = self.0(node.value()) {
            let decor = node.decor().clone();
            *node = Formatted::new(text);
            *node.decor_mut() = decor;
        }
    }
}
