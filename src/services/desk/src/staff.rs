//! The staff: names, scopes, and hashes of their secrets, in a venue's registry, or else in a file
//! that only its owner can read.

use std::collections::HashSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use rialto_admin::AdminError;
use rialto_config::secrets::random;
use rialto_control_plane::registry::Expect;
use rialto_runtime::sys::owner::become_owner;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use toml_edit::{Array, ArrayOfTables, Item, Table, value};

use crate::action::Scope;
use crate::audit_log::AuditLog;
use crate::case::Event;
use crate::error::DeskError;
use crate::{files, venue};

/// A staff member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Person {
    pub(crate) name: String,
    pub(crate) scopes: Vec<Scope>,
    /// The SHA-256 of the person's secret; empty in the row of a removed person.
    sha256: String,
}

impl Person {
    fn is_valid(&self) -> bool {
        !self.name.is_empty() && hex::decode_array::<32>(&self.sha256).is_some()
    }

    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.name.to_lowercase() == name.to_lowercase()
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
    let document = files::read_private(path, files::DENY_ALL_BUT_OWNER)?;
    files::refuse_marker(&document, path)?;
    let text = document.to_string();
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

/// The configuration of the venue to which a staff file was migrated.
pub(crate) fn migrated_to(path: &Path) -> Result<Option<PathBuf>, DeskError> {
    Ok(files::marked_venue(&files::read_private(path, files::DENY_ALL_BUT_OWNER)?))
}

/// Whether a person with this name is on the staff, and has this scope.
pub(crate) fn has_scope(staff: &[Person], name: &str, scope: Scope) -> bool {
    let is_named = |person: &Person| person.is_valid() && person.is_named(name);
    staff.iter().any(|person| is_named(person) && person.scopes.contains(&scope))
}

/// Authenticates a staff member by secret.
pub(crate) fn authenticate(staff: Vec<Person>, secret: &str) -> Result<Person, DeskError> {
    let hash = hash(secret);
    let owns = |person: &Person| person.is_valid() && person.sha256.eq_ignore_ascii_case(&hash);
    staff.into_iter().find(owns).ok_or(DeskError::Stranger)
}

fn hash(secret: &str) -> String {
    hex::encode(&Sha256::digest(secret.as_bytes()))
}

/// Random bytes as hexadecimal digits.
pub(crate) fn random_hex<const N: usize>() -> Result<String, DeskError> {
    let mut bytes = [0; N];
    random(&mut bytes).map_err(AdminError::from)?;
    Ok(hex::encode(&bytes))
}

/// Arguments of `rialto desk person`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The person's name.
    #[arg(value_parser = name)]
    name: String,
    /// The configuration of the venue on this host.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The staff file of a separate desk. A missing file is created.
    #[arg(long, value_name = "FILE")]
    staff: Option<PathBuf>,
    /// A scope to grant; may be repeated.
    #[arg(long, value_enum, required_unless_present = "remove")]
    scope: Vec<Scope>,
    /// Remove the person from the staff.
    #[arg(long, conflicts_with = "scope")]
    remove: bool,
}

fn name(text: &str) -> Result<String, String> {
    let is_name = !text.trim().is_empty() && text.len() <= 100;
    if is_name && !text.chars().any(char::is_control) {
        Ok(text.trim().to_owned())
    } else {
        Err("a name must have 1 to 100 bytes and no control characters".to_owned())
    }
}

/// Adds a staff member, replaces a member's scopes and secret, or removes the member.
pub(crate) fn run(args: &Args) -> Result<(), DeskError> {
    let secret = random_hex::<32>()?;
    let sha256 = if args.remove { String::new() } else { hash(&secret) };
    let person = Person { name: args.name.clone(), scopes: args.scope.clone(), sha256 };
    let marked = args.staff.as_deref().map(migrated_to).transpose()?.flatten();
    if let Some(path) = args.staff.as_deref().filter(|_| marked.is_none()) {
        become_owner(path);
        check_removal(&read(path)?, &person)?;
        put_in_file(path, &person)?;
    } else {
        let config = venue::load(marked.as_deref().or(args.config.as_deref()))?;
        let mut audit_log = AuditLog::of_operator(&config, "pass --staff FILE")?;
        if let Some(ledger) = audit_log.ledger() {
            ledger.synchronise()?;
            check_removal(&ledger.staff()?, &person)?;
        }
        put(&mut audit_log, &person, Expect::Any)?;
    }
    let told =
        if args.remove { format!("removed {}", args.name) } else { format!("secret {secret}") };
    Ok(writeln!(io::stdout(), "{told}")?)
}

/// A mistyped name must not look like a removal.
fn check_removal(staff: &[Person], person: &Person) -> Result<(), DeskError> {
    let members = || staff.iter().filter(|known| !known.sha256.is_empty());
    if person.is_valid() || members().any(|known| known.is_named(&person.name)) {
        return Ok(());
    }
    let names: Vec<_> = members().map(|known| &known.name).collect();
    Err(DeskError::Unknown(format!("{:?} is not on the staff, which is {names:?}", person.name)))
}

/// Changes the staff of a venue. The audit comes first, so that it misses no change.
pub(crate) fn put(log: &mut AuditLog, person: &Person, expect: Expect) -> Result<(), DeskError> {
    let scopes: Vec<_> = person.scopes.iter().map(|scope| scope.name()).collect();
    let change = if person.is_valid() {
        format!("scopes {}", scopes.join(", "))
    } else {
        "removed".to_owned()
    };
    let operator = format!("operator {}", rialto_runtime::sys::process::operator());
    log.record(Event::Staff, &operator, &format!("{}: {change}", person.name))?;
    log.ledger().map_or(Ok(()), |ledger| ledger.put_person(person, expect))
}

fn put_in_file(path: &Path, person: &Person) -> Result<(), DeskError> {
    let mut file = files::read_private(path, files::DENY_ALL_BUT_OWNER)?;
    let people = file.entry("person").or_insert(Item::ArrayOfTables(ArrayOfTables::new()));
    let people = people.as_array_of_tables_mut().ok_or_else(|| DeskError::Content {
        path: path.to_owned(),
        why: "write each person as a table [[person]]".to_owned(),
    })?;
    people.retain(|table| {
        !person.is_named(table.get("name").and_then(Item::as_str).unwrap_or_default())
    });
    if person.is_valid() {
        let mut table = Table::new();
        table["name"] = value(&person.name);
        table["scopes"] = value(person.scopes.iter().map(|scope| scope.name()).collect::<Array>());
        table["sha256"] = value(&person.sha256);
        people.push(table);
    }
    files::replace(path, &file.to_string(), |_| Ok(()))
}
