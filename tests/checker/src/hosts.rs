//! Three hosts in the network of `lab.sh`. Each has the package's directories to itself, and runs
//! the command line of the shipped service.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::{FileExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use rialto_harness::process::{command_line, family};
use rialto_runtime::counters::CounterReader;
use rialto_runtime::sys::log_memory::remove_with_hot_segments;
use rialto_runtime::sys::log_positions::HOT_LINK;

use crate::disks::FileSystem;
use crate::faults::Fault;
use crate::records::now;
use crate::{Arguments, Durability, Failure, market};

pub(crate) const HOSTS: [u32; 3] = [1, 2, 3];
/// Hosts that are empty, except during a fault.
pub(crate) const SPARES: [u32; 2] = [4, 5];
const UNIT: &str = include_str!("../../../hwconfig/systemd/rialto.service");

/// Gives this mount namespace an `/etc` that has the directory `rialto`, and lacks the package's
/// user, to whom `rialto init` would give the files.
const OWN_ETC: &str = "mkdir /run/etc && mount --rbind /etc /run/etc && mount -t tmpfs none /etc \
    && ln -s /run/etc/* /etc/ && rm -f /etc/rialto /etc/passwd && mkdir /etc/rialto \
    && sed /^rialto:/d /run/etc/passwd > /etc/passwd";
/// Lets the checker change the boot id that it sees.
const OWN_BOOT_ID: &str = "cat /proc/sys/kernel/random/boot_id > /run/boot_id \
    && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id";
/// Runs a command with the directories of the host in `$0`, in the mount namespace that
/// `ip netns exec` makes. The host may have a clock of its own, whose files confined companions
/// can read because they are on the library path.
const ON_HOST: &str = r#"clocks="${0%/*}/clocks"
    [ ! -e "$clocks" ] || export LD_PRELOAD="$clocks/clock.so" CLOCK_OFFSET="$clocks/${0##*/}" \
        LD_LIBRARY_PATH="$clocks${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
    [ ! -e "$0/off" ] || { echo "the host has no power"; exit 1; }
    if [ -e "$0/boot_id" ]; then
        mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id || exit
    fi
    if [ -e "$0/boot_id" ] || [ -e "$0/../prometheus" ]; then
        # With two cores, every node would reserve the second and leave all upkeep to the first.
        core=/sys/devices/system/cpu/cpu1; [ ! -e $core ] || { exec 9<$core; flock -n -s 9; }
    fi
    [ ! -d "/dev/shm/rialto-${0##*/}" ] || mount --bind "/dev/shm/rialto-${0##*/}" /dev/shm
    mount --bind "$0/etc" /etc/rialto && mount --rbind "$0/lib" /var/lib && exec "$@""#;

/// A third network, with a card for each host that the kernel leaves to DPDK. Each host has a
/// `/dev/shm` for Aeron's files, which ends with the checker.
const CARDS: &str = "ip link add trading address 02:00:00:00:00:fe type bridge mcast_snooping 0
    ip addr add 10.9.5.100/24 dev trading
    ip link set trading up
    ethtool -K trading tx off tso off gso off
    mount -t tmpfs none /dev/shm
    for host in 1 2 3 4 5; do
        mkdir /dev/shm/rialto-host$host
        ip link add trading$host type veth peer name card netns node$host
        ip link set trading$host master trading up
        ip -n node$host link set card arp off up
    done";
/// Whether this process has made that network.
static HAS_CARDS: AtomicBool = AtomicBool::new(false);

pub(crate) fn add_cards() -> Result<(), Failure> {
    HAS_CARDS.store(true, Ordering::Relaxed);
    output(Command::new("sh").args(["-ec", CARDS])).map(drop)
}

/// Whether the venue has no service address, so that its brokers are in the hosts' network.
static HAS_ONE_NETWORK: AtomicBool = AtomicBool::new(false);

pub(crate) fn join_hosts_network() -> Result<(), Failure> {
    HAS_ONE_NETWORK.store(true, Ordering::Relaxed);
    tool(&format!("ip address add {}/24 dev back", trading(market::CLIENTS)), &[])
}

/// The address that stands for `front` in the network of OUCH and the feed.
pub(crate) fn trading(front: Ipv4Addr) -> Ipv4Addr {
    let last = front.octets()[3];
    if HAS_CARDS.load(Ordering::Relaxed) {
        Ipv4Addr::new(10, 9, 5, last)
    } else if HAS_ONE_NETWORK.load(Ordering::Relaxed) {
        Ipv4Addr::new(10, 9, 1, last)
    } else {
        front
    }
}

/// The addresses at which a broker looks for the leader: `service`, or else every host's own.
pub(crate) fn leader_candidates(service: Ipv4Addr, port: u16) -> Vec<SocketAddr> {
    if !HAS_ONE_NETWORK.load(Ordering::Relaxed) {
        return vec![(service, port).into()];
    }
    let own = |host| Ipv4Addr::from_bits(Ipv4Addr::new(10, 9, 1, 0).to_bits() + host);
    HOSTS.into_iter().chain(SPARES).map(|host| (own(host), port).into()).collect()
}

/// Connects to the first of the `candidates` that accepts. The error is that of the last.
pub(crate) fn connect_to_any<T, E>(
    candidates: &[SocketAddr],
    connect: impl Fn(SocketAddr) -> Result<T, E>,
) -> Result<T, E> {
    let (last, others) = candidates.split_last().expect("a venue has an address");
    others.iter().find_map(|at| connect(*at).ok()).map_or_else(|| connect(*last), Ok)
}

/// The hosts' files and command lines, for any thread.
#[derive(Clone, Debug)]
pub(crate) struct HostFiles {
    pub(crate) directory: PathBuf,
    pub(crate) programs: PathBuf,
    /// Then checkpoints are a thousand times as frequent as users', so that restarts meet some.
    pub(crate) has_short_days: bool,
}

/// Runs a command to its end. Returns its output, or an error with its error output.
pub(crate) fn output(command: &mut Command) -> Result<String, Failure> {
    let done = command.stdin(Stdio::null()).output()?;
    let [said, complained] = [&done.stdout, &done.stderr].map(|text| String::from_utf8_lossy(text));
    if done.status.success() {
        return Ok(said.into_owned());
    }
    Err(format!("{}: {}", done.status, (said + complained).trim()).into())
}

/// Runs a tool; no word of `line` has a space.
pub(crate) fn tool(line: &str, paths: &[&Path]) -> Result<(), Failure> {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    output(command.args(words).args(paths)).map(drop).map_err(|e| format!("{line}: {e}").into())
}

impl HostFiles {
    pub(crate) fn root(&self, host: u32) -> PathBuf {
        self.directory.join(format!("host{host}"))
    }

    /// The directory that the host sees as `/etc/rialto`.
    pub(crate) fn etc(&self, host: u32) -> PathBuf {
        self.root(host).join("etc")
    }

    /// The directory that the host sees as `/var/lib/rialto`.
    pub(crate) fn data(&self, host: u32) -> PathBuf {
        self.root(host).join("lib/rialto")
    }

    pub(crate) fn logs(&self, host: u32) -> PathBuf {
        self.data(host).join("logs")
    }

    /// The output of the host's service, over all its starts.
    pub(crate) fn journal(&self, host: u32) -> PathBuf {
        self.directory.join(format!("host{host}.log"))
    }

    /// A command of `rialto` on a host. It runs in the checker's directory, which all hosts see.
    pub(crate) fn command(&self, host: u32, line: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("node{host}"), "sh", "-c", ON_HOST]);
        command.arg(self.root(host)).arg(self.programs.join("rialto")).args(line.split(' '));
        // The variable may name a real venue. Ctrl-C must reach only the checker.
        command.current_dir(&self.directory).env_remove("RIALTO_CONFIG").process_group(0);
        command.envs(self.has_short_days.then_some(("RIALTO_CHECKPOINT_EVENTS", "2000")));
        command.env_remove(rialto_runtime::deadlines::FACTOR_VARIABLE);
        command
    }

    /// Runs a command of `rialto` on a host, and notes it in `commands.log`.
    pub(crate) fn rialto(&self, host: u32, line: &str) -> Result<String, Failure> {
        let (began, done) = (now(), output(&mut self.command(host, line)));
        let outcome = done.as_ref().map_or_else(ToString::to_string, |_| "done".to_owned());
        let log =
            File::options().create(true).append(true).open(self.directory.join("commands.log"));
        log?.write_all(format!("{began} {} host {host}: {line}: {outcome}\n", now()).as_bytes())?;
        done.map_err(|error| format!("host {host}: rialto {line}: {error}").into())
    }

    /// Starts a command of `rialto` on a host, with its output in the host's journal.
    pub(crate) fn spawn(&self, host: u32, line: &str) -> Result<Child, Failure> {
        let journal = File::options().create(true).append(true).open(self.journal(host))?;
        let mut command = self.command(host, line);
        Ok(command.stdin(Stdio::null()).stdout(journal.try_clone()?).stderr(journal).spawn()?)
    }

    /// Gives each host a clock that can be set.
    fn add_clocks(&self) -> Result<(), Failure> {
        let clocks = self.directory.join("clocks");
        let [source, library] = ["clock.c", "clock.so"].map(|name| clocks.join(name));
        fs::create_dir(&clocks)?;
        fs::write(&source, include_str!("clock.c"))?;
        tool("cc -shared -fPIC -o", &[&library, &source])?;
        HOSTS.into_iter().chain(SPARES).try_for_each(|host| self.set_clock(host, 0))
    }

    /// Sets a host's clock this many seconds ahead of the checker's, also for running programs.
    pub(crate) fn set_clock(&self, host: u32, seconds: i64) -> Result<(), Failure> {
        let path = self.directory.join(format!("clocks/host{host}"));
        let file = File::options().create(true).write(true).truncate(false).open(path)?;
        Ok(file.write_all_at(&seconds.to_ne_bytes(), 0)?)
    }

    /// A counter of the host's node; 0 if it has none.
    pub(crate) fn counter(&self, host: u32, name: &str) -> u64 {
        let Ok(reader) = CounterReader::open(&self.logs(host)) else { return 0 };
        reader.counters().find(|(counter, _)| counter == name).map_or(0, |(_, value)| value)
    }
}

/// One of a host's two networks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Network {
    Brokers,
    Hosts,
}

/// Where the hosts' logs are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage {
    /// On a tmpfs of each host.
    Tmpfs,
    /// In the run's directory, on the machine's disk.
    Directory,
    /// On a block device of each host.
    Device,
}

#[derive(Debug)]
pub(crate) struct Hosts {
    pub(crate) site: HostFiles,
    /// The node of each host whose service runs.
    nodes: BTreeMap<u32, Child>,
    /// The programs of each host that has others than those of `site`.
    installed: BTreeMap<u32, PathBuf>,
    /// Size of the tmpfs of a host's logs.
    disk_mib: u64,
    storage: Storage,
    /// The file system of the hosts' block devices, if they have any.
    pub(crate) file_system: Option<FileSystem>,
    /// Whether those devices ignore flushes before a power cut.
    pub(crate) ignore_flushes: bool,
    pub(crate) durability: Durability,
    /// The host whose disk hangs. Reading its files could block the checker.
    pub(crate) hung: Option<u32>,
}

impl Hosts {
    /// Makes the empty hosts.
    pub(crate) fn new(site: HostFiles, arguments: &Arguments) -> Result<Self, Failure> {
        output(Command::new("sh").args(["-c", OWN_ETC]))?;
        if arguments.may_cause(&[Fault::WrongClock, Fault::ClockForward, Fault::ClockBack]) {
            site.add_clocks()?;
        }
        let &Arguments { file_system, ignore_flushes, durability, .. } = arguments;
        let (nodes, disk_mib) = (BTreeMap::new(), market::disk_mib(arguments));
        let hosts = Self {
            site,
            nodes,
            installed: BTreeMap::new(),
            disk_mib,
            storage: arguments.storage(),
            file_system,
            ignore_flushes,
            durability,
            hung: None,
        };
        if let Some(kind) = file_system {
            output(Command::new("sh").args(["-c", OWN_BOOT_ID]))?;
            HOSTS.into_iter().try_for_each(|host| hosts.site.format(host, kind))?;
        } else {
            HOSTS.into_iter().chain(SPARES).try_for_each(|host| hosts.give_disk(host))?;
        }
        Ok(hosts)
    }

    /// Lets the links of a host's logs lead the checker to their hot segments too, if the host has
    /// a `/dev/shm` of its own.
    pub(crate) fn share_hot_segments(&self, host: u32) -> Result<(), Failure> {
        if !HAS_CARDS.load(Ordering::Relaxed) {
            return Ok(());
        }
        for log in ["commands", "events"] {
            let link = self.site.logs(host).join(log).join(HOT_LINK);
            let Ok(on_host) = link.read_link() else { continue };
            let name = on_host.strip_prefix("/dev/shm")?;
            let here = Path::new(&format!("/dev/shm/rialto-host{host}")).join(name);
            // Another host's log may have had this name.
            let _absent = fs::remove_file(&on_host);
            symlink(here, &on_host)?;
        }
        Ok(())
    }

    /// Gives the checker a host's boot id, because a reader ignores the logs of another boot.
    pub(crate) fn share_boot_id(&self, host: u32) -> Result<(), Failure> {
        if self.file_system.is_some() {
            let id = fs::read(self.site.root(host).join("boot_id"))?;
            File::options().write(true).open("/run/boot_id")?.write_all_at(&id, 0)?;
        }
        Ok(())
    }

    fn give_disk(&self, host: u32) -> Result<(), Failure> {
        let logs = self.site.logs(host);
        fs::create_dir_all(self.site.etc(host))?;
        fs::create_dir_all(&logs)?;
        if self.storage == Storage::Directory {
            return Ok(());
        }
        tool(&format!("mount -t tmpfs -o size={}m,mode=750 none", self.disk_mib), &[&logs])
    }

    /// Replaces the disks of a host that does not run by empty ones.
    pub(crate) fn wipe(&self, host: u32) -> Result<(), Failure> {
        if self.storage == Storage::Tmpfs {
            tool("umount --lazy", &[&self.site.logs(host)])?;
        }
        remove_with_hot_segments(&self.site.root(host))?;
        self.give_disk(host)
    }

    /// Fills the disk of the logs to a percentage, or with 0 makes room again.
    pub(crate) fn fill_disk(&self, host: u32, percent: u64) -> Result<(), Failure> {
        let logs = self.site.logs(host);
        if percent == 0 {
            return Ok(fs::remove_file(logs.join("ballast"))?);
        }
        assert_ne!(self.storage, Storage::Directory, "the machine's own disk is never filled");
        let sizes = output(Command::new("df").args(["-k", "--output=used,avail"]).arg(&logs))?;
        let [.., used, free] = sizes.split_whitespace().collect::<Vec<_>>()[..] else {
            return Err(format!("df prints {sizes:?}").into());
        };
        let (used, free): (u64, u64) = (used.parse()?, free.parse()?);
        let more = ((used + free) * percent / 100).saturating_sub(used);
        tool(&format!("fallocate -l {more}KiB"), &[&logs.join("ballast")])
    }

    /// Pulls a host's cable out of the switch, or plugs it in again.
    pub(crate) fn plug(host: u32, network: Network, is_in: bool) -> Result<(), Failure> {
        let switches: &[_] = match network {
            Network::Brokers if HAS_CARDS.load(Ordering::Relaxed) => &["front", "trading"],
            Network::Brokers => &["front"],
            Network::Hosts => &["back"],
        };
        let state = if is_in { "up" } else { "down" };
        switches.iter().try_for_each(|it| tool(&format!("ip link set {it}{host} {state}"), &[]))
    }

    /// Makes the switch of order entry forward a host's frames or not. The link stays up.
    pub(crate) fn forward(host: u32, forwards: bool) -> Result<(), Failure> {
        let switch = if HAS_CARDS.load(Ordering::Relaxed) { "trading" } else { "front" };
        let master = if forwards { format!("master {switch}") } else { "nomaster".to_owned() };
        tool(&format!("ip link set {switch}{host} {master}"), &[])
    }

    /// Gives a host the programs in this directory, from its next start on.
    pub(crate) fn install(&mut self, host: u32, programs: &Path) {
        self.installed.insert(host, programs.to_owned());
    }

    /// The site, with the programs that are installed on this host.
    pub(crate) fn site_of(&self, host: u32) -> HostFiles {
        let programs = self.installed.get(&host).unwrap_or(&self.site.programs);
        HostFiles { programs: programs.clone(), ..self.site.clone() }
    }

    /// Starts the service.
    pub(crate) fn start(&mut self, host: u32) -> Result<(), Failure> {
        let line = UNIT.lines().find_map(|line| line.strip_prefix("ExecStart=rialto "));
        let line = line.ok_or("the unit has no command line")?;
        self.adopt(host, self.site_of(host).spawn(host, line)?);
        Ok(())
    }

    /// Takes a process as the host's node.
    pub(crate) fn adopt(&mut self, host: u32, node: Child) {
        self.nodes.insert(host, node);
    }

    /// The hosts whose services run.
    pub(crate) fn running(&self) -> Vec<u32> {
        self.nodes.keys().copied().collect()
    }

    /// Starts nodes again that have ended by themselves, as systemd would, and describes them.
    pub(crate) fn restart_ended(&mut self) -> Result<Vec<String>, Failure> {
        let mut ended = Vec::new();
        for host in self.running() {
            if let Some(status) = self.nodes.get_mut(&host).and_then(|n| n.try_wait().ok()?) {
                let journal = fs::read_to_string(self.site.journal(host))?;
                let last = journal.lines().rfind(|line| line.contains("rialto: "));
                ended.push(format!("host {host}'s node ended, {status}: {}", last.unwrap_or("")));
                self.start(host)?;
            }
        }
        Ok(ended)
    }

    /// The node's process.
    pub(crate) fn node(&self, host: u32) -> Vec<u32> {
        self.nodes.get(&host).map(Child::id).into_iter().collect()
    }

    /// The node's process and all below it.
    pub(crate) fn processes(&self, host: u32) -> Vec<u32> {
        self.node(host).into_iter().flat_map(family).collect()
    }

    /// The process of a companion, by the end of its program's name or by its subcommand.
    pub(crate) fn companion(&self, host: u32, name: &str) -> Option<u32> {
        self.processes(host).into_iter().skip(1).find(|id| {
            command_line(*id).iter().take(2).any(|word| word.rsplit('-').next() == Some(name))
        })
    }

    /// Sends a signal. The processes are the checker's own: its PID namespace has no others.
    pub(crate) fn signal(processes: &[u32], name: &str) {
        let mut command = Command::new("sh");
        command.args(["-c", r#"kill -s "$0" "$@""#, name]);
        let _some_have_ended = output(command.args(processes.iter().map(u32::to_string)));
    }

    /// Ends the service by `KILL` or `TERM`, and waits for its end.
    pub(crate) fn stop(&mut self, host: u32, signal: &str) -> Result<(), Failure> {
        let all = self.processes(host);
        Self::signal(if signal == "KILL" { &all } else { &all[..all.len().min(1)] }, signal);
        if let Some(mut node) = self.nodes.remove(&host) {
            node.wait()?;
        }
        Self::signal(&all, "KILL");
        Ok(())
    }

    /// The host that leads in the highest term.
    pub(crate) fn leader(&self) -> Option<u32> {
        let term = |host: &u32| self.site.counter(*host, "replica.leads");
        let readable = self.running().into_iter().filter(|host| self.hung != Some(*host));
        readable.filter(|host| term(host) > 0).max_by_key(term)
    }
}
