//! `rialto restore --drill`: restores a backup into a temporary directory, and runs its node. That
//! has no peers and no companions, and uses only loopback, so the venue notices nothing.

use std::io::{self, BufRead as _, BufReader};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{self, Command, Stdio};
use std::time::Instant;
use std::{env, fs};

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_console::println;
use rialto_control_plane::host_files::Place;
use rialto_control_plane::operator;
use rialto_node::{begin_generation, confirm_date};
use rialto_protocol::types::Date;
use rialto_runtime::agent::real_time;
use rusqlite::Connection;
use toml::{Table, toml};

use super::unpack::{Backup, Made};
use crate::Failure;
use crate::backup::manifest::name;
use crate::backup::{check_archive, describe};

/// Apart from the usual ports, at which a venue may listen on all addresses.
const PORT_BASE: u16 = 29_000;

pub(super) fn run(backup: &Backup<'_>) -> Result<(), Failure> {
    let began = Instant::now();
    let parent = env::var_os("TMPDIR").unwrap_or("/var/tmp".into());
    let scratch = tempfile::TempDir::with_prefix_in("rialto-drill-", parent)?;
    let place = Place::within(&std::path::absolute(scratch.path())?);
    let plan = place.plan(1, &settings(backup)?, None)?;
    backup.check_room(&plan.config)?;
    let mut made = Made::default();
    let mut restore = |config: &Config| -> Result<(), Failure> {
        backup.unpack_keys(config, &mut made)?;
        backup.unpack(config, &mut made)?;
        // The copy is thrown away, so a wrong clock does no harm.
        confirm_date(config, Date::of(real_time()), real_time())?;
        Ok(begin_generation(config, 0, real_time()).map(drop)?)
    };
    let config = plan.install("", |config| restore(config).map_err(io::Error::other))?;
    describe(backup.directory, &backup.manifest);
    serve(
        &config,
        &place.config(),
        backup.manifest.is_venue && backup.manifest.identity.is_some(),
    )?;
    println!("ok: its node served on loopback after {} s", began.elapsed().as_secs());
    check_archive(backup.directory, &backup.manifest)?;
    if let Some(archive) =
        config.archive().filter(|_| backup.manifest.within(name::ARCHIVE).next().is_some())
    {
        let mut days = 0;
        rialto_day_archive::verify_all(archive, |_| days += 1)?;
        println!("ok: archived days, verified and without a gap: {days}");
    }
    for (name, file) in backup.databases(&config) {
        let said: String =
            Connection::open(file)?.query_row("PRAGMA quick_check", [], |row| row.get(0))?;
        if said != "ok" {
            return Err(format!("{name} of the backup is damaged: {said}").into());
        }
        println!("ok: {name} is sound");
    }
    println!("The drill has passed: this backup can be restored. Its copy is removed.");
    Ok(())
}

/// Of the venue's settings only the sizes are kept: others name its addresses, devices and paths.
/// The copy is removed after the drill, so its logs need not be durable.
fn settings(backup: &Backup<'_>) -> Result<String, Failure> {
    let former: Table = rialto_text::toml::parse(&backup.text(name::NODE)?.unwrap_or_default())?;
    // An address of 127.128.0.0/9 for each process, so that drills can run at once.
    let address = Ipv4Addr::from_bits(0x7F80_0001 | process::id() << 1).to_string();
    let without = Program::ALL.map(Program::name).to_vec();
    let [commands, events] = [backup.manifest.commands, backup.manifest.events]
        .map(|log| (log.beginning.segment_bytes >> 20).cast_signed());
    let mut settings = toml! {
        venue = { address = address, port_base = PORT_BASE, without = without }
        logs = { durability = "memory", command_segment_mib = commands, event_segment_mib = events }
        snapshots = { every_commands = 0 }
    };
    settings.extend(former.into_iter().filter(|(table, _)| table == "capacity"));
    Ok(settings.to_string())
}

/// Runs the node until it serves. Only a venue's log of version 3 or later has a port for a login.
fn serve(config: &Config, file: &Path, logs_in: bool) -> Result<(), Failure> {
    let log = file.with_file_name("node.log");
    let mut node = Command::new(env::current_exe()?.with_file_name("rialto"));
    node.args(["run", "--child-of", &process::id().to_string(), "--config"]).arg(file);
    let mut node = node.stdout(Stdio::piped()).stderr(fs::File::create(&log)?).spawn()?;
    let lines = BufReader::new(node.stdout.take().expect("piped")).lines();
    let is_ready = lines.map_while(Result::ok).any(|line| line == "ready");
    let login = (is_ready && logs_in).then(|| operator::login(config)).transpose();
    node.kill()?;
    node.wait()?;
    if !is_ready {
        return Err(
            format!("the backup's node does not start:\n{}", fs::read_to_string(log)?).into()
        );
    }
    Ok(login.map(drop)?)
}
