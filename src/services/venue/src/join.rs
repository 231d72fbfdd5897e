//! `rialto join`: sets a host up with the files of a running venue. It never founds an exchange.

use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto_config::venue::Venue;
use rialto_config::{Config, secrets};
use rialto_console::{eprintln, println};
use rialto_control_plane::files::{about, write_private};
use rialto_control_plane::host_files::Place;
use rialto_control_plane::membership::hosts::Hosts;
use rialto_control_plane::membership::joining::{ANSWER_BYTES_MAX, Files, GREETING, JoinKey};
use rialto_control_plane::membership::token::Token;
use rialto_control_plane::requests::socket::{Answer, encode, receive};
use rialto_event_store::Identity;

use crate::{Failure, node_build};

/// Arguments of `rialto join`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto join 10.9.1.1 --token 2.token\n\n\
    `rialto init`, `rialto cluster add` and `rialto cluster token` make tokens. A token names one \
    host, works once and expires; the node of the host that made it must run. If a join is cut \
    off, run the same command again.")]
pub(crate) struct Args {
    /// The address of any running host of the venue, with the port of its cluster if that is not
    /// the token's.
    #[arg(value_name = "ADDRESS[:PORT]", value_parser = address)]
    address: (Ipv4Addr, Option<u16>),
    /// The file with this host's token.
    #[arg(long, value_name = "FILE")]
    token: PathBuf,
    #[command(flatten)]
    place: Place,
}

fn address(text: &str) -> Result<(Ipv4Addr, Option<u16>), &'static str> {
    let with_port = text.parse().map(|at: SocketAddrV4| (*at.ip(), Some(at.port())));
    let parsed = with_port.or_else(|_| text.parse().map(|ip| (ip, None)));
    parsed.map_err(|_| "an IPv4 address such as 10.9.1.1 or 10.9.1.1:9200")
}

/// The file with the key of an unfinished join. The token's maker accepts only that key again.
const UNFINISHED: &str = ".joining";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest refusal that is shown.
const REFUSAL_CHARS_MAX: usize = 500;

/// Joins the venue.
pub(crate) fn run(Args { address, token, place }: &Args) -> Result<(), Failure> {
    let token = Token::read(token)?;
    let host = token.host;
    let own = *token.address.ip();
    let unfinished = place.data().join(UNFINISHED);
    let earlier = fs::read(&unfinished).ok().and_then(|key| key.try_into().ok()).map(JoinKey);
    check_place(place, &token, earlier.is_some())?;
    UdpSocket::bind((own, 0)).map_err(|error| {
        format!(
            "the token is for host {host} at {own}, which is no address of this machine ({error}): \
             use it there, or take this host's token"
        )
    })?;
    let address = SocketAddrV4::new(address.0, address.1.unwrap_or(token.address.port()));
    let stream = TcpStream::connect_timeout(&SocketAddr::V4(address), CONNECT_TIMEOUT);
    let stream = stream.map_err(|error| {
        format!("cannot connect to {address}: {error}; start the service on that host first")
    })?;

    let is_first = earlier.is_none();
    let data = place.data();
    let made: Vec<_> = data.ancestors().take_while(|folder| !folder.exists()).collect();
    let key = earlier.map_or_else(|| new_key(&unfinished), Ok)?;
    let cut_off = |why: &dyn std::fmt::Display| {
        format!(
            "the join is not complete: {why}. The token stays valid here: run the same command \
             again"
        )
    };
    let sealed = match apply(stream, &key, &token).map_err(|error| cut_off(&error))? {
        Ok(sealed) => sealed,
        Err(refusal) => {
            if is_first {
                let _ = fs::remove_file(&unfinished);
                for folder in made {
                    let _ = fs::remove_dir(folder);
                }
            }
            // The sender of the refusal is not authenticated, so its text is sanitized.
            let shown = refusal.chars().filter(|c| !c.is_control()).take(REFUSAL_CHARS_MAX);
            return Err(format!("{address} refuses the join: {}", shown.collect::<String>()).into());
        }
    };
    let unauthentic = format!("the answer of {address} is not from the token's maker");
    let files = key.open(&token, &sealed).ok_or_else(|| cut_off(&unauthentic))?;
    let config = install(place, host, &files).map_err(|error| cut_off(&error))?;
    fs::remove_file(&unfinished).map_err(|error| about(&unfinished, &error))?;
    println!("This is host {host} of the venue. Start it:\n");
    let votes = config.cluster().is_none_or(|cluster| cluster.votes(host));
    let commands = if votes { place.next_commands() } else { place.observer_command() };
    commands.lines().for_each(|line| println!("    {line}"));
    let hosts = Hosts::configured(&config);
    if let Some(lists) = hosts.lists_of_brokers(&config) {
        println!("\nThere is no service address, so {lists}");
    }
    // The token is spent by now, so a refusal would leave the operator with less.
    if let Err(error) = config.check_disks() {
        eprintln!("\nwarning: the node will not start: {error}");
    }
    Ok(())
}

/// Refuses a place that has the files of an exchange, except those that an interrupted join left.
fn check_place(place: &Place, token: &Token, is_repeated: bool) -> Result<(), Failure> {
    let config = Config::load(&place.config());
    let control = config.map_or(place.data().join("control"), |it| it.control().directory.clone());
    if Identity::read(&control)?.is_some_and(|own| own.exchange.0 != token.exchange) {
        return Err(format!(
            "{} belongs to another exchange, and nothing was changed: move its files away, or name \
             another --directory",
            control.display()
        )
        .into());
    }
    // A join writes `node.toml` last, and a node its control file first.
    let has_run = place.config().exists() || control.join("control").exists();
    if is_repeated && !has_run { Ok(()) } else { Ok(place.check_empty()?) }
}

fn new_key(path: &Path) -> Result<JoinKey, Failure> {
    let mut key = JoinKey([0; 32]);
    secrets::random(&mut key.0)?;
    write_private(path, &key.0)?;
    Ok(key)
}

fn apply(mut stream: TcpStream, key: &JoinKey, token: &Token) -> io::Result<Answer> {
    stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    stream.write_all(&[&GREETING[..], &encode(&key.apply(token))].concat())?;
    receive(&mut stream, ANSWER_BYTES_MAX).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => io::Error::other("the connection ended before the answer"),
        ErrorKind::WouldBlock => io::Error::other("no answer came in time"),
        _ => error,
    })
}

fn install(place: &Place, host: u32, files: &Files) -> Result<Config, Failure> {
    // The file of a migrated venue names its own host.
    let mut config: toml_edit::DocumentMut =
        files.config.parse().map_err(|_| "node.toml is invalid")?;
    if let Some(node) = config.get_mut("node").and_then(toml_edit::Item::as_table_like_mut) {
        node.remove("id");
        node.remove("name");
    }
    let plan = place.plan(host, &config.to_string(), files.hosts.as_deref())?;
    node_build::check(&plan.config, Path::new("the venue's node.toml"))?;
    let installed = plan.install(&files.market, |config| {
        let control = config.control();
        let mut texts = vec![(control.cluster_key_file.as_path(), &files.cluster_key)];
        let access = config.service().and_then(|it| it.order_entry.access_file.as_deref());
        texts.extend(access.zip(files.access.as_ref()));
        // A certificate that is there already may be this host's own.
        let roots: Vec<_> = config.venue().into_iter().flat_map(Venue::root_certificates).collect();
        let named = config.venue().into_iter().flat_map(Venue::files);
        let named = named.chain(roots.iter().map(AsRef::as_ref)).filter(|path| !path.exists());
        texts.extend(named.filter_map(|path| Some((path, files.named.get(path)?))));
        for (path, text) in texts {
            write_private(path, text.as_bytes())?;
        }
        files.identity.map_or(Ok(()), |identity| identity.store(&control.directory))
    })?;
    Ok(installed)
}
