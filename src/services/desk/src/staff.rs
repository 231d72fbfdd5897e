//! The staff: names, scopes, and hashes of their secrets, in the venue's registry.

use std::io::{self, Write as _};
use std::path::PathBuf;

use rialto_admin::AdminError;
use rialto_config::secrets::random;
use rialto_control_plane::registry::Expect;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::action::Scope;
use crate::audit_log::AuditLog;
use crate::case::Event;
use crate::error::DeskError;
use crate::venue;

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
    /// Whether the person can authenticate. A removed person cannot.
    pub(crate) fn is_valid(&self) -> bool {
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

/// Whether a person with this name is on the staff, and has this scope.
pub(crate) fn has_scope(staff: &[Person], name: &str, scope: Scope) -> bool {
    let is_named = |person: &Person| person.is_valid() && person.is_named(name);
    staff.iter().any(|person| is_named(person) && person.scopes.contains(&scope))
}

/// Authenticates a staff member by secret.
pub(crate) fn authenticate(staff: Vec<Person>, secret: &str) -> Result<Person, DeskError> {
    let hash = hash(secret);
    let owns = |person: &Person| person.is_valid() && person.sha256.eq_ignore_ascii_case(&hash);
    staff.into_iter().find(owns).ok_or(DeskError::Unauthenticated)
}

fn hash(secret: &str) -> String {
    hex::encode(&Sha256::digest(secret.as_bytes()))
}

/// Random bytes as hexadecimal digits.
fn random_hex<const N: usize>() -> Result<String, DeskError> {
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
    let mut audit_log = AuditLog::of_operator(&venue::load(args.config.as_deref())?)?;
    audit_log.ledger().synchronise()?;
    check_removal(&audit_log.ledger().staff()?, &person)?;
    put(&mut audit_log, &person, Expect::Any)?;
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

/// Changes the staff. The audit comes first, so that it misses no change.
pub(crate) fn put(log: &mut AuditLog, person: &Person, expect: Expect) -> Result<(), DeskError> {
    let scopes: Vec<_> = person.scopes.iter().map(|scope| scope.name()).collect();
    let change = if person.is_valid() {
        format!("scopes {}", scopes.join(", "))
    } else {
        "removed".to_owned()
    };
    let operator = format!("operator {}", rialto_runtime::sys::process::operator());
    log.record(Event::Staff, &operator, &format!("{}: {change}", person.name))?;
    log.ledger().put_person(person, expect)
}
