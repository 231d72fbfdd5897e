//! The staff: names, scopes, and hashes of their secrets, in a file that only its owner can read.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use rialto_admin::CliError;
use rialto_config::secrets::random;
use rialto_text::hex;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use toml_edit::{Array, ArrayOfTables, Item, Table, value};

use crate::action::Scope;
use crate::error::DeskError;
use crate::files;

/// A staff member.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Person {
    pub(crate) name: String,
    pub(crate) scopes: Vec<Scope>,
    /// The SHA-256 of the person's secret.
    sha256: String,
}

impl Person {
    fn is_valid(&self) -> bool {
        !self.name.is_empty() && hex::decode_array::<32>(&self.sha256).is_some()
    }

    /// Checks that the person has this scope.
    pub(crate) fn check(&self, scope: Scope) -> Result<(), DeskError> {
        let message = || format!("{} does not have the scope {}", self.name, scope.name());
        self.scopes.contains(&scope).then_some(()).ok_or_else(|| DeskError::Forbidden(message()))
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    person: Vec<Person>,
}

/// Reads the file. The desk reads it for each request, so a change applies at once. A missing file
/// has no staff.
pub(crate) fn read(path: &Path) -> Result<Vec<Person>, DeskError> {
    let text = files::read_private(path, files::DENY_ALL_BUT_OWNER)?.to_string();
    let invalid = |why: String| DeskError::Content { path: path.to_owned(), why };
    let file: File = rialto_text::toml::parse_secret(&text).map_err(invalid)?;
    let mut names = HashSet::new();
    for Person { name, .. } in &file.person {
        if !names.insert(name.to_lowercase()) {
            return Err(invalid(format!("duplicate staff name {name:?}")));
        }
    }
    Ok(file.person)
}

/// Checks that every person in the file can authenticate. A request does not check this, so that a
/// mistyped hash locks out only its owner.
pub(crate) fn check_file(path: &Path) -> Result<(), DeskError> {
    let Some(index) = read(path)?.iter().position(|person| !person.is_valid()) else {
        return Ok(());
    };
    let why = format!(
        "[[person]] number {}: name must not be empty, and sha256 must have 64 hexadecimal digits; \
         remove the entry, or write it again with `rialto desk person`",
        index + 1
    );
    Err(DeskError::Content { path: path.to_owned(), why })
}

/// Whether a person with this name is on the staff now, and has this scope.
pub(crate) fn has_scope(path: &Path, name: &str, scope: Scope) -> Result<bool, DeskError> {
    let name = name.to_lowercase();
    let is_named = |person: &Person| person.is_valid() && person.name.to_lowercase() == name;
    Ok(read(path)?.iter().any(|person| is_named(person) && person.scopes.contains(&scope)))
}

/// Authenticates a staff member by secret.
pub(crate) fn authenticate(path: &Path, secret: &str) -> Result<Person, DeskError> {
    let hash = hash(secret);
    let owns = |person: &Person| person.is_valid() && person.sha256.eq_ignore_ascii_case(&hash);
    read(path)?.into_iter().find(owns).ok_or(DeskError::Stranger)
}

fn hash(secret: &str) -> String {
    hex::encode(&Sha256::digest(secret.as_bytes()))
}

/// Random bytes as hexadecimal digits.
pub(crate) fn random_hex<const N: usize>() -> Result<String, DeskError> {
    let mut bytes = [0; N];
    random(&mut bytes).map_err(CliError::from)?;
    Ok(hex::encode(&bytes))
}

/// Arguments of `rialto desk person`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The person's name.
    #[arg(value_parser = name)]
    name: String,
    /// The staff file. A missing file is created.
    #[arg(long, value_name = "FILE")]
    staff: PathBuf,
    /// A scope to grant; may be repeated.
    #[arg(long, value_enum, required = true)]
    scope: Vec<Scope>,
}

fn name(text: &str) -> Result<String, String> {
    let is_name = !text.trim().is_empty() && text.len() <= 100;
    if is_name && !text.chars().any(char::is_control) {
        Ok(text.trim().to_owned())
    } else {
        Err("a name must have 1 to 100 bytes and no control characters".to_owned())
    }
}

/// Adds a staff member, or replaces a member's scopes and secret. Returns the secret.
pub(crate) fn add(args: &Args) -> Result<String, DeskError> {
    read(&args.staff)?;
    let mut file = files::read_private(&args.staff, files::DENY_ALL_BUT_OWNER)?;
    let secret = random_hex::<32>()?;
    let people = file.entry("person").or_insert(Item::ArrayOfTables(ArrayOfTables::new()));
    let people = people.as_array_of_tables_mut().ok_or_else(|| DeskError::Content {
        path: args.staff.clone(),
        why: "write each person as a table [[person]]".to_owned(),
    })?;
    let is_other = |table: &Table| {
        let name = table.get("name").and_then(Item::as_str).unwrap_or_default();
        name.to_lowercase() != args.name.to_lowercase()
    };
    people.retain(is_other);
    let mut person = Table::new();
    person["name"] = value(&args.name);
    person["scopes"] = value(args.scope.iter().map(|scope| scope.name()).collect::<Array>());
    person["sha256"] = value(hash(&secret));
    people.push(person);
    files::replace(&args.staff, &file.to_string(), |_| Ok(()))?;
    Ok(secret)
}
