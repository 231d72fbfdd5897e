//! `rialto restore`: continues an exchange whose hosts are lost, from a backup or from the log of
//! an observer, as a new generation that is closed until an operator releases it.

mod drill;
mod hosts;
mod living;
mod release;
mod snapshot;
mod unpack;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::ArgGroup;
use rialto_admin::units::show_moment;
use rialto_config::{Backend, Config, locate};
use rialto_console::println;
use rialto_control_plane::files::become_node_user;
use rialto_control_plane::host_files::{Place, Plan};
use rialto_control_plane::membership::token;
use rialto_event_store::{ControlError, ControlFile};
use rialto_node::{Restored, begin_generation, confirm_date, end_log_before};
use rialto_protocol::types::Date;
use rialto_runtime::agent::real_time;

use self::living::{check_address, check_former, check_lost};
use self::release::Part;
use self::unpack::{Backup, Made};
use crate::Failure;
use crate::backup::manifest::{Manifest, keys_path, name};
use crate::backup::{describe, passwords};

/// Arguments of `rialto restore`.
#[derive(Debug, clap::Args)]
#[command(group(
    ArgGroup::new("what").required(true).args(["backup", "from_log", "release", "snapshot"])
))]
#[command(after_help = "Examples:\n  \
    rialto restore /mnt/backups/monday --hosts 10.9.1.1,10.9.1.2,10.9.1.3    on an empty host\n  \
    rialto restore --from-log --hosts 10.8.1.1,10.8.1.2,10.8.1.3             on an observer\n  \
    rialto restore /mnt/backups/monday --drill                               beside the venue\n  \
    rialto restore --release all\n\n\
    A restore undoes everything after the last command that it has. The market is halted, and API \
    keys and transfers are blocked, until they are released.")]
pub(crate) struct Args {
    /// The directory that `rialto backup` wrote.
    #[arg(value_name = "DIR")]
    backup: Option<PathBuf>,
    /// The file of the backup's keys; by default DIR.keys.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from_log", "release"])]
    keys: Option<PathBuf>,
    /// Only try the backup: run it on loopback, in a temporary directory below TMPDIR or /var/tmp.
    #[arg(long, conflicts_with_all = ["from_log", "release", "hosts", "address", "config", "directory"])]
    drill: bool,
    /// Today's date, if the log is older than its calendar's longest closure, or without a calendar
    /// than 30 days.
    #[arg(long, value_name = "YYYY-MM-DD", conflicts_with = "release")]
    today: Option<Date>,
    /// Continue with the log of this host, whose node is stopped.
    #[arg(long, conflicts_with = "directory")]
    from_log: bool,
    /// End that log before the frame of this command, which crashes the engine.
    #[arg(long, value_name = "SEQUENCE", conflicts_with_all = ["backup", "release"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    before: Option<u64>,
    /// Only rebuild a snapshot from the archive, for a node that cannot start. Undoes nothing.
    #[arg(long, conflicts_with_all = ["keys", "drill", "today", "before", "hosts", "address"])]
    #[arg(conflicts_with_all = ["directory", "auction_ms", "keep"])]
    snapshot: bool,
    /// The addresses of the new hosts, this one first; by default the hosts stay.
    #[arg(long, value_name = "ADDRESS,...", value_delimiter = ',', conflicts_with = "release")]
    hosts: Vec<Ipv4Addr>,
    /// The new address at which brokers connect.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "release")]
    address: Option<Ipv4Addr>,
    /// The node's configuration. With DIR: restore into the directories of this existing file.
    #[arg(long, value_name = "FILE", conflicts_with = "directory")]
    config: Option<PathBuf>,
    /// Open a part of the restored venue, which runs.
    #[arg(long, value_name = "PART", conflicts_with = "directory")]
    release: Option<Part>,
    /// How long the reopening auctions last [default: as set for each instrument].
    #[arg(long, value_name = "MILLISECONDS", conflicts_with_all = ["backup", "from_log"])]
    #[arg(value_parser = clap::value_parser!(u32).range(..=3_600_000))]
    auction_ms: Option<u32>,
    /// Instruments that stay halted when the market is released.
    #[arg(long, value_name = "SYMBOL,...", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["backup", "from_log"])]
    keep: Vec<String>,
    #[command(flatten)]
    place: Place,
}

impl Args {
    fn begin_generation(&self, config: &Config, incarnation: u32) -> Result<Restored, Failure> {
        if let Some(today) = self.today {
            confirm_date(config, today, real_time())?;
        }
        Ok(begin_generation(config, incarnation, real_time())?)
    }

    fn moves(&self) -> bool {
        !self.hosts.is_empty() || self.address.is_some()
    }
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if let Some(directory) = &args.backup {
        return from_backup(args, directory);
    }
    let file = std::path::absolute(locate(args.config.as_deref())?)?;
    match args.release {
        Some(part) => {
            release::run(&Config::load(&file)?, part, args.auction_ms.unwrap_or(0), &args.keep)
        }
        None if args.snapshot => snapshot::run(&Config::load(&file)?),
        None => from_log(args, &file),
    }
}

fn from_backup(args: &Args, directory: &Path) -> Result<(), Failure> {
    if args.config.is_none() && !args.drill {
        args.place.check_empty()?;
    } else if args.moves() {
        return Err("with --config that file names the hosts and the address: change it".into());
    }
    let manifest = Manifest::verified(directory)?;
    let keys = manifest.keys(&keys_path(directory, args.keys.as_deref()))?;
    let backup = Backup { directory, manifest, keys };
    if args.drill {
        return drill::run(&backup);
    }
    let mut made = Made::default();
    let mut restored = None;
    let mut restore = |config: &Config| -> Result<(), Failure> {
        backup.unpack_keys(config, &mut made)?;
        check_lost(config)?;
        if let Some(node_toml) = backup.text(name::NODE)?.filter(|_| backup.manifest.is_venue) {
            let hosts_toml = backup.text(name::HOSTS)?;
            check_former((backup.manifest.host, &node_toml, hosts_toml.as_deref()), config)?;
        }
        check_address(config)?;
        backup.unpack(config, &mut made)?;
        for name in ["control", "identity", "tokens", "confirmed-time"] {
            made.record_if_missing(&config.control().directory.join(name));
        }
        restored = Some(args.begin_generation(config, backup.manifest.incarnation)?);
        make_tokens(config)
    };
    let (config, start) = if let Some(file) = &args.config {
        let config = Config::load_serving(file)?;
        become_node_user(&config);
        backup.check_room(&config)?;
        restore(&config)?;
        (config, format!("rialto run --config {}", file.display()))
    } else {
        let node_toml = backup.text(name::NODE)?.filter(|_| backup.manifest.is_venue);
        let node_toml = node_toml.ok_or(
            "this is the backup of a node without [venue]: put its configuration in place, and \
             name it with --config; the backup has a copy",
        )?;
        let node_toml = passwords::put_back(&node_toml, &backup.keys.passwords)?;
        let node_toml = hosts::moved(&node_toml, &args.hosts, args.address)?;
        let hosts = backup.text(name::HOSTS)?.filter(|_| args.hosts.is_empty());
        let plan = |id| args.place.plan(id, &node_toml, hosts.as_deref());
        let plan = if args.hosts.is_empty() {
            // This machine may have the address of any host of the backup.
            let others = || (1..=u8::MAX).find_map(|id| plan(id.into()).ok());
            plan(backup.manifest.host).or_else(|error| others().ok_or(error))?
        } else {
            plan(1)?
        };
        backup.check_room(&plan.config)?;
        let market = backup.text(name::MARKET)?.unwrap_or_default();
        let config = plan.install(&market, |config| restore(config).map_err(io::Error::other))?;
        (config, args.place.next_commands())
    };
    made.keep();
    describe(directory, &backup.manifest);
    for (name, to) in backup.unplaced(&config) {
        println!("not restored: {name} of the backup, because {to}");
    }
    tell(&config, &restored.expect("the restore has succeeded"), Some(&args.place), &start);
    Ok(())
}

fn from_log(args: &Args, file: &Path) -> Result<(), Failure> {
    let config = Config::load_serving(file)?;
    become_node_user(&config);
    // Fails while the node runs.
    let locked = ControlFile::open(&config.control().directory.join("control"));
    if let Err(running @ ControlError::Locked { .. }) = locked {
        return Err(running.into());
    }
    drop(locked);
    let place = Place::of(file, &config);
    let plan = match &place {
        _ if !args.moves() => None,
        Some(place) => {
            let node_toml =
                hosts::moved(&rialto_text::file::read(file)?, &args.hosts, args.address)?;
            let hosts = fs::read_to_string(config.control().hosts_file()).ok();
            let (id, hosts) =
                if args.hosts.is_empty() { (config.node().id, hosts) } else { (1, None) };
            Some(place.plan(id, &node_toml, hosts.as_deref())?)
        }
        None => {
            let what = "was not written by `rialto init` or `join`: change its hosts and its \
                        address yourself, and leave out --hosts and --address";
            return Err(format!("{} {what}", file.display()).into());
        }
    };
    check_lost(&config)?;
    let new = plan.as_ref().map_or(&config, |plan| &plan.config);
    check_address(new)?;
    if let Some(command) = args.before
        && let Some(first) = end_log_before(&config, command, real_time())?
    {
        let kept = config.logs().commands();
        println!(
            "The commands from {first} on have left the log, and are kept in {}.",
            kept.display()
        );
    }
    let restored = args.begin_generation(new, 0)?;
    let config = plan.map_or(Ok(config), Plan::replace)?;
    make_tokens(&config)?;
    let start = place.as_ref().map(Place::next_commands);
    tell(
        &config,
        &restored,
        place.as_ref(),
        &start.unwrap_or(format!("rialto run --config {}", file.display())),
    );
    Ok(())
}

/// The other hosts of a venue, each with the file of its token.
fn tokens(config: &Config) -> impl Iterator<Item = (u32, Ipv4Addr, PathBuf)> {
    let peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
    peers.filter(|peer| peer.host != config.node().id).filter_map(|peer| {
        let file = config.venue()?.directory.join(format!("tokens/{}.token", peer.host));
        Some((peer.host, *peer.address.ip(), file))
    })
}

fn make_tokens(config: &Config) -> Result<(), Failure> {
    for (host, _, file) in tokens(config) {
        // Removes an earlier token for the lost host with this number.
        drop(fs::remove_file(&file));
        token::make(config, host, token::VALID_FOR, &file)?;
    }
    Ok(())
}

fn tell(config: &Config, restored: &Restored, place: Option<&Place>, start: &str) {
    let time = show_moment(restored.last_command);
    let what = restored.identity.map_or("the exchange".to_owned(), |identity| identity.to_string());
    println!("Restored {what}.\nThe last command is of {time} UTC; everything later is undone.");
    let day = restored.session.map(|session| format!(" The day continues as session {session}."));
    println!("All orders are canceled, and the market is halted.{}", day.unwrap_or_default());
    if let Some(service) = config.service() {
        println!("Order entry is at {}.", service.order_entry.listen);
        if service.order_entry.backend == Backend::Dpdk {
            println!(
                "That is the DPDK port's address, which a restore does not move. At another site, \
                 change\n[order_entry] and [dpdk] in node.toml before the other hosts join."
            );
        }
        let allow: Vec<_> = service.order_entry.allow.iter().map(ToString::to_string).collect();
        println!(
            "Brokers may connect from {} (order_entry.allow).\nAll others are shut out, and so are \
             ports, FIX sessions and API keys outside their own networks.",
            allow.join(", ")
        );
    }
    println!("\nStart this host:");
    start.lines().for_each(|line| println!("  {line}"));
    let peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
    let own = peers.clone().find(|peer| peer.host == config.node().id);
    for ((host, address, file), own) in tokens(config).zip(own.into_iter().cycle()) {
        println!(
            "Then on {address}, empty and with a copy of {}, within 24 hours:",
            file.display()
        );
        let directory = place.and_then(|place| place.directory_of(host));
        let option = directory.map(|it| format!(" --directory {}", it.display()));
        println!(
            "  rialto join {} --token {host}.token{}",
            own.address,
            option.unwrap_or_default()
        );
    }
    if peers.count() > 1 {
        match config.venue() {
            None => println!(
                "Then start the other hosts with the cluster key file and empty directories."
            ),
            Some(venue) if venue.address.is_none() => println!(
                "There is no service address (venue.address): brokers connect to the host that \
                 leads."
            ),
            Some(_) => {}
        }
        println!("Keep the lost hosts stopped: a majority of them would trade on by itself.");
    }
    println!(
        "\nRepeat what happened after that time and still applies:\n  \
         - revocations of API keys, new secrets of ports, changes of staff\n  \
         - suspensions, stopped firms, halts and changes of the market file\n  \
         - deposits and withdrawals, with their original references\n\
         Tell the participants that later trades are gone, and that FIX sessions need a reset."
    );
    if restored.blocks {
        println!("API keys, and transfers of the desk, are blocked. Then open the venue:");
        println!("  rialto restore --release all");
    } else {
        println!("Then reopen by auction:\n  rialto market resume");
    }
}
