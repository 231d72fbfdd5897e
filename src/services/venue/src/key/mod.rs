//! `rialto key`: rotates the cluster key while the venue trades.
//!
//! A rotation has three steps, and each waits until all hosts have confirmed the one before: every
//! host accepts the new key, every host uses it, no host accepts the old one. Each step can be
//! repeated.

mod hosts;
mod needs;

use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto_config::secrets::{random, write_private};
use rialto_console::{eprintln, println};
use rialto_control_plane::operator;
use rialto_control_plane::registry::rotation::{Plan, inbox};
use rialto_control_plane::registry::{Expect, RegistryError, Table, Write};
use rialto_protocol::types::{ClusterKey, KeyId};
use rialto_text::hex;

use self::hosts::{Hosts, Required, listed};
use self::needs::Needs;
use crate::Failure;

/// The most keys in the ring. Each costs a MAC at every login, and at every message with a wrong
/// MAC.
const KEYS_MAX: usize = 8;
/// Passes over the sealed rows. A further one is needed if a program wrote a row meanwhile.
const PASSES_MAX: usize = 8;

/// Arguments of `rialto key`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  rialto key add\n  rialto key use\n  rialto key list\n  \
    rialto key retire 1f0c55aa")]
pub(crate) struct Args {
    /// The configuration of the node on this host.
    #[arg(long, value_name = "FILE", global = true)]
    config: Option<PathBuf>,
    /// Seconds to wait for the hosts to confirm a step.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, global = true)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    wait: u64,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Makes a new key, which all hosts accept and none uses yet.
    Add {
        /// After a leak: write the key to this new file and not to the log. Give it to the other
        /// hosts with --file.
        #[arg(long, value_name = "FILE")]
        new_file: Option<PathBuf>,
        /// Add the key that --new-file wrote on another host.
        #[arg(long, value_name = "FILE", conflicts_with = "new_file")]
        file: Option<PathBuf>,
    },
    /// Makes all hosts use a key, and encrypts the registry's rows with it.
    Use {
        /// The key; by default the newest.
        #[arg(value_parser = key_id)]
        id: Option<KeyId>,
        /// Go on without hosts that lack the key. They lose contact with the cluster.
        #[arg(long)]
        force: bool,
    },
    /// Removes a key that nothing needs any more from all hosts.
    Retire {
        /// The key.
        #[arg(value_parser = key_id)]
        id: KeyId,
        /// Also if ports or hosts still need the key. They are locked out.
        #[arg(long)]
        force: bool,
    },
    /// Shows the keys, and which hosts, rows and ports need each.
    List {
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

fn key_id(text: &str) -> Result<KeyId, &'static str> {
    hex::decode_array(text)
        .map(KeyId)
        .ok_or("a key's id has 8 hexadecimal digits; see `rialto key list`")
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let config = operator::load(args.config.as_deref())?;
    let mut hosts = Hosts::open(&config, Duration::from_secs(args.wait))?;
    match &args.command {
        Command::Add { new_file: None, file: None } => add(&mut hosts),
        Command::Add { new_file: Some(path), .. } => add_from_file(&mut hosts, path, true),
        Command::Add { file: Some(path), .. } => add_from_file(&mut hosts, path, false),
        &Command::Use { id, force } => choose(&mut hosts, id, force),
        &Command::Retire { id, force } => retire(&mut hosts, id, force),
        &Command::List { json } => needs::list(&hosts, json),
    }
}

/// Offers a new key in the log, sealed under the one in use; or goes on with an earlier offer.
fn add(hosts: &mut Hosts<'_>) -> Result<(), Failure> {
    hosts.catch_up()?;
    let offered = hosts.registry().keys(Table::NEW_KEYS).find_map(hex::decode_array).map(KeyId);
    let id = if let Some(id) = offered {
        id
    } else {
        let key = new_key(hosts)?;
        let id = ClusterKey::new(key).id();
        hosts.write(&Write::store(Table::NEW_KEYS, &id.to_string(), Expect::Absent, &key))?;
        id
    };
    hosts.confirm(&format!("the key {id}"), Required::All, |held| held.keys.contains(&id))?;
    println!("key {id} is accepted on all hosts; next: rialto key use {id}");
    Ok(())
}

fn new_key(hosts: &Hosts<'_>) -> Result<[u8; ClusterKey::BYTES], Failure> {
    if hosts.key_file()?.ids().len() >= KEYS_MAX {
        return Err(format!("the ring has {KEYS_MAX} keys; retire one first").into());
    }
    let mut key = [0; ClusterKey::BYTES];
    random(&mut key)?;
    Ok(key)
}

/// Gives a key to this host's node alone. Whoever has the old key could read it in the log.
fn add_from_file(hosts: &mut Hosts<'_>, path: &Path, is_new: bool) -> Result<(), Failure> {
    let name = path.display();
    let key = if is_new {
        if path.symlink_metadata().is_ok() {
            return Err(format!("{name} exists; to add the key in it, use --file").into());
        }
        new_key(hosts)?
    } else {
        let text = rialto_text::file::read(path)
            .map_err(|error| format!("cannot read {name}: {error}"))?;
        let invalid = format!("{name} is not a file that `rialto key add --new-file` wrote");
        hex::decode_array(text.trim()).ok_or(invalid)?
    };
    let id = ClusterKey::new(key).id();
    let text = format!("{}\n", hex::encode(&key));
    if hosts.key_file()?.retired().iter().any(|(retired, _)| *retired == id) {
        return Err(format!("the key {id} was retired; make a new one with --new-file").into());
    }
    hosts.catch_up()?;
    if is_new {
        write_private(path, &text)?;
    }
    write_private(&inbox(&hosts.config.control().cluster_key_file), &text)?;
    let lacking =
        hosts.confirm(&format!("the key {id}"), Required::This, |held| held.keys.contains(&id))?;
    if lacking.is_empty() {
        println!("key {id} is accepted on all hosts; delete {name}; next: rialto key use {id}");
    } else {
        let lacking = listed(&lacking);
        println!("key {id} is accepted here; copy {name} to {lacking}: rialto key add --file FILE");
    }
    Ok(())
}

fn choose(hosts: &mut Hosts<'_>, id: Option<KeyId>, force: bool) -> Result<(), Failure> {
    hosts.catch_up()?;
    let file = hosts.key_file()?;
    let id = id.or(file.ids().last().copied()).unwrap_or(file.in_use());
    check_known(&file.ids(), id)?;
    if file.ids().len() == 1 && file.retired().is_empty() {
        return Err(format!("{id} is the only key; make another with `rialto key add`").into());
    }
    let lacking = hosts.lacking(|holding| holding.keys.contains(&id));
    let is_logged =
        |id: KeyId| hosts.registry().version(Table::NEW_KEYS, &id.to_string()).is_some();
    if !lacking.is_empty() && !force {
        // After a leak, a plain `add` would send another key through the log.
        let remedy = if is_logged(id) {
            "repeat `rialto key add` when all hosts run"
        } else {
            "if it came from --new-file, run `rialto key add --file FILE` there; if a host is \
             down, start it"
        };
        return Err(format!(
            "{} would lose contact with the cluster without the key {id}; {remedy}, or use --force",
            listed(&lacking)
        )
        .into());
    }
    let mut newer = file.ids().into_iter().skip_while(|it| *it != file.in_use()).skip(1);
    if is_logged(id)
        && let Some(other) = newer.find(|it| !is_logged(*it))
    {
        eprintln!(
            "warning: the key {id} came through the log, where the old key can read it. After a \
             leak, use the key of the file instead: rialto key use {other}"
        );
    }
    let (plan, expect) = hosts.plan()?;
    hosts.write(&Write::store(Table::KEY_RING, Plan::KEY, expect, &Plan { in_use: id, ..plan }))?;
    let step = format!("the use of the key {id}");
    hosts.confirm_or_warn(&step, force, |holding| holding.in_use == id)?;
    hosts.write(&Write::delete(Table::NEW_KEYS, &id.to_string(), Expect::Any))?;
    let rows = seal_again(hosts, id)?;
    println!("key {id} is in use; {rows} rows were encrypted again");
    for old in file.ids().into_iter().filter(|&old| old != id) {
        match Needs::of(hosts, old)?.market_ports() {
            Some(ports) => println!("key {old} can be retired once {ports} have new secrets"),
            None => println!("next: rialto key retire {old}"),
        }
    }
    Ok(())
}

/// Writes every row that is sealed under another key again, and returns their number.
fn seal_again(hosts: &mut Hosts<'_>, id: KeyId) -> Result<usize, Failure> {
    let mut count = 0;
    for _ in 0..PASSES_MAX {
        let registry = hosts.registry();
        let mut writes = Vec::new();
        for (table, key, _) in registry.sealed().filter(|&(_, _, under)| under != id) {
            let Some(row) = registry.bytes(table, key)? else { continue };
            writes.push(Write::store_bytes(table, key, Expect::Version(row.version), &row.value));
        }
        if writes.is_empty() {
            return Ok(count);
        }
        for result in hosts.write_all(&writes) {
            match result {
                Ok(_) => count += 1,
                Err(RegistryError::Conflict { .. }) => {}
                Err(error) => return Err(format!("{error}; then repeat this command").into()),
            }
        }
        hosts.catch_up()?;
    }
    Err("a program still encrypts rows with another key; restart the leader's node".into())
}

fn retire(hosts: &mut Hosts<'_>, id: KeyId, force: bool) -> Result<(), Failure> {
    hosts.catch_up()?;
    let (mut plan, expect) = hosts.plan()?;
    if !plan.retired.contains(&id) {
        check_known(&hosts.key_file()?.ids(), id)?;
        if plan.in_use == id {
            return Err(format!(
                "the key {id} is in use; first run `rialto key add` and `rialto key use`"
            )
            .into());
        }
        let needs = Needs::of(hosts, id)?;
        needs.check(id, force)?;
        plan.retired.push(id);
        hosts.write(&Write::store(Table::KEY_RING, Plan::KEY, expect, &plan))?;
        hosts.write_all(&needs.lock_out()).into_iter().try_for_each(|done| done.map(drop))?;
        if let Some(ports) = needs.market_ports() {
            println!("{ports} cannot log in until they have new secrets");
        }
    }
    // An offer that was never used would otherwise be taken up by the next `add`.
    hosts.write(&Write::delete(Table::NEW_KEYS, &id.to_string(), Expect::Any))?;
    let step = format!("the retirement of the key {id}");
    hosts.confirm_or_warn(&step, force, |holding| !holding.keys.contains(&id))?;
    println!("key {id} is retired; make a new backup, because older ones need their own key file");
    Ok(())
}

fn check_known(ids: &[KeyId], id: KeyId) -> Result<(), Failure> {
    let unknown = || format!("the ring of this host has no key {id}; see `rialto key list`").into();
    if ids.contains(&id) { Ok(()) } else { Err(unknown()) }
}
