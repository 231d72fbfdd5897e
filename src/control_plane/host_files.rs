//! Lays down the files of a new host, for `init`, `join` and `restore`: all of them or none.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_config::market::Market;
use rialto_config::venue::{HOST_FILE, Host};
use rialto_config::{CONFIG_VARIABLE, Config, PACKAGE_CONFIG};
use rialto_net::ipv4::Ipv4Network;
use rialto_runtime::sys::disk::atomic_file::replace;
use rialto_runtime::sys::disk::file::{create_directory_with, sync_name};
use rialto_runtime::sys::network::interface::{InterfaceAddress, links};
use rialto_runtime::sys::owner::{become_owner, is_root};

/// The data of a host that runs the shipped service, and the user who runs it.
const PACKAGE_DATA: &str = "/var/lib/rialto";
const USER: &str = "rialto";

/// Where a host has its files.
#[derive(Clone, Debug, clap::Args)]
pub struct Place {
    /// Keep all files in this directory, instead of /etc/rialto and /var/lib/rialto. Needs no root.
    #[arg(long, value_name = "DIRECTORY", value_parser = absolute)]
    directory: Option<PathBuf>,
}

/// The files of a host, checked and not yet written.
#[derive(Debug)]
pub struct Plan {
    /// The host's configuration.
    pub config: Config,
    place: Place,
    host: Host,
    node_toml: String,
    hosts_toml: Option<String>,
}

fn absolute(text: &str) -> io::Result<PathBuf> {
    std::path::absolute(text)
}

/// Adds the path to an error.
pub fn named(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        let remedy = match error.kind() {
            io::ErrorKind::PermissionDenied if is_root() => "; use --directory",
            io::ErrorKind::PermissionDenied => "; run this as root, or use --directory",
            _ => "",
        };
        io::Error::new(error.kind(), format!("{}: {error}{remedy}", path.display()))
    }
}

/// Makes a directory that only its owner can enter, and its parents.
pub fn private_directory(path: &Path) -> io::Result<()> {
    create_directory_with(path, 0o700).map_err(named(path))
}

/// Writes a new file durably.
pub(super) fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        sync_name(path)
    };
    write().map_err(named(path))
}

/// The interface of this machine in whose network `address` lies, with its own address there. Of
/// several, the one with the smallest network.
pub fn network_of(address: Ipv4Addr) -> io::Result<Option<(InterfaceAddress, Ipv4Network)>> {
    let networks = links()?.into_iter().filter_map(|link| {
        let network = Ipv4Network::new(link.address?, link.prefix)?;
        network.network().contains(address).then_some((link, network))
    });
    Ok(networks.max_by_key(|(link, _)| link.prefix))
}

impl Place {
    /// All files in one directory, whose path is absolute.
    #[must_use]
    pub fn within(directory: &Path) -> Self {
        Self { directory: Some(directory.to_owned()) }
    }

    /// The place of a host that `init` or `join` has set up, whose node's file is `file`.
    #[must_use]
    pub fn of(file: &Path, config: &Config) -> Option<Self> {
        let data = &config.venue()?.directory;
        let places = [None, Some(data.clone())].map(|directory| Self { directory });
        let place = places.into_iter().find(|it| it.config() == file && it.data() == *data);
        place.filter(|_| file.with_file_name(HOST_FILE).exists())
    }

    /// The node's file.
    #[must_use]
    pub fn config(&self) -> PathBuf {
        self.directory.as_ref().map_or(PACKAGE_CONFIG.into(), |at| at.join("node.toml"))
    }

    /// The market file.
    #[must_use]
    pub fn market(&self) -> PathBuf {
        self.config().with_file_name("market.toml")
    }

    /// The directory of logs, keys and the companions' state.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.directory.clone().unwrap_or_else(|| PACKAGE_DATA.into())
    }

    /// Checks that no exchange has its files here.
    pub fn check_empty(&self) -> io::Result<()> {
        let config = self.config();
        let data = self.data();
        let files = [config.clone(), config.with_file_name(HOST_FILE)];
        let folders = ["control", "logs", "commands"].map(|name| data.join(name));
        let is_used =
            |folder: &&PathBuf| fs::read_dir(folder).is_ok_and(|mut d| d.next().is_some());
        let file = files.iter().find(|file| file.symlink_metadata().is_ok());
        let Some(found) = file.or_else(|| folders.iter().find(is_used)) else { return Ok(()) };
        let found = found.display();
        let file = config.display();
        let data = data.display();
        // The node's file is written last.
        let text = if config.symlink_metadata().is_ok() {
            format!(
                "{found} exists: this host is set up already, and nothing was changed. Start it \
                 with `{}`. To give its exchange up, stop it and move {file}, {HOST_FILE} and the \
                 contents of {data} away",
                self.start_command(),
            )
        } else {
            format!(
                "{found} exists, but {file} does not, and nothing was changed. If an `init`, \
                 `join` or `restore` was interrupted here, move any {HOST_FILE} and the contents \
                 of {data} away, and run the command again; a `join` may then need a new token. \
                 If a node has run here, those files have its orders: put {file} back instead"
            )
        };
        Err(io::Error::new(io::ErrorKind::AlreadyExists, text))
    }

    /// Checks the files of host `id` against this machine. Writes nothing.
    pub fn plan(&self, id: u32, node_toml: &str, hosts_toml: Option<&str>) -> io::Result<Plan> {
        let parse = |host: &Host| {
            Config::parse_with_host(&self.config(), node_toml, host, hosts_toml)
                .map_err(io::Error::other)
        };
        let mut host = Host::new(id, self.data());
        // The interface follows from the service address, which is known only after parsing.
        let table: toml::Table = rialto_text::toml::parse(node_toml).map_err(io::Error::other)?;
        let venue = table.get("venue");
        let address = venue.and_then(|venue| venue.get("address")?.as_str()?.parse().ok());
        let moves = |address: &Ipv4Addr| table.contains_key("cluster") && !address.is_loopback();
        let mut hint = String::new();
        if let Some(address) = address.filter(moves) {
            if let Some((link, _)) = network_of(address)? {
                (host.interface, host.prefix) = (Some(link.name), Some(link.prefix));
                host.source = link.address;
            } else {
                hint = format!(". No interface of this host is in the network of {address}");
            }
        }
        let config = parse(&host).map_err(|error| io::Error::other(format!("{error}{hint}")))?;
        let own = config.venue().expect("a file with a host is that of a venue").host_address;
        let has = |address| links().map(|links| links.iter().any(|l| l.address == Some(address)));
        if !own.is_loopback() && !has(own)? {
            let addresses = links()?.into_iter().filter_map(|link| Some(link.address?.to_string()));
            return Err(io::Error::other(format!(
                "{own}, the address of host {id}, is not one of this machine, which has {}: run \
                 the command on that host, or correct the address",
                addresses.collect::<Vec<_>>().join(", ")
            )));
        }
        if let Some(address) = address.filter(moves).filter(|at| host.source == Some(*at)) {
            return Err(io::Error::other(format!(
                "this machine has the service address {address}: choose a free address of that \
                 network, because the leader takes it and the other hosts give it up"
            )));
        }
        let node_toml = node_toml.to_owned();
        let hosts_toml = hosts_toml.map(str::to_owned);
        Ok(Plan { config, place: self.clone(), host, node_toml, hosts_toml })
    }

    /// A `--directory` for another host, which may be on this machine; none without that flag.
    #[must_use]
    pub fn directory_of(&self, host: u32) -> Option<PathBuf> {
        Some(format!("{}-{host}", self.directory.as_ref()?.components().as_path().display()).into())
    }

    fn start_command(&self) -> String {
        match self.directory {
            None => "systemctl enable --now rialto".to_owned(),
            Some(_) => format!("rialto run --config {}", self.config().display()),
        }
    }

    /// The command that starts the host as an observer.
    #[must_use]
    pub fn observer_command(&self) -> String {
        match self.directory {
            None => "systemctl enable --now rialto-observe".to_owned(),
            Some(_) => format!("{} observe --config {}", typed_name(), self.config().display()),
        }
    }

    /// The commands that start the host and let other commands find it, one a line.
    #[must_use]
    pub fn next_commands(&self) -> String {
        let rialto = typed_name();
        let path = self.config();
        let has_card = Config::load(&path).is_ok_and(|config| {
            let of_cluster = config.replication().port.as_ref().map(|port| port.dpdk.port());
            let mut ports = config.network().ports().chain(&of_cluster);
            ports.any(|port| rialto_net::device_name(&port.device).contains(':'))
        });
        let file = path.display();
        let plan = format!("{rialto} hw plan --config {file}");
        let run = format!("export {CONFIG_VARIABLE}={file}\n{rialto} run");
        match (&self.directory, has_card) {
            (None, false) => self.start_command(),
            (Some(_), false) => run,
            (None, true) => format!(
                "# Do the manual steps of this plan first:\n{plan}\n\
                 {plan} --format grub >> /etc/default/grub.d/rialto.cfg\nupdate-grub\n\
                 systemctl enable rialto-hw rialto\nsystemctl reboot\n\
                 {rialto} hw check --config {file}"
            ),
            (Some(_), true) => format!(
                "# As root. Do the manual steps of this plan first:\n{plan}\n\
                 {rialto} hw apply --config {file}\n{run}"
            ),
        }
    }
}

/// The word that runs this installation's `rialto` in the user's shell: its path, unless it is on
/// the `PATH`.
#[must_use]
pub fn typed_name() -> String {
    let own = std::env::current_exe().unwrap_or_default().with_file_name("rialto");
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let found =
        std::env::split_paths(&folders).find_map(|it| it.join("rialto").canonicalize().ok());
    if found.as_ref() == Some(&own) { "rialto".to_owned() } else { own.display().to_string() }
}

impl Plan {
    /// Replaces the settings of a host that is set up already.
    pub fn replace(self) -> io::Result<Config> {
        let file = self.place.config();
        let hosts = self.config.control().hosts_file();
        let host = (file.with_file_name(HOST_FILE), self.host.text());
        for (path, text) in [host, (file, self.node_toml)] {
            replace(&path, 0o640, text.as_bytes()).map_err(named(&path))?;
        }
        if self.hosts_toml.is_none() && hosts.exists() {
            fs::remove_file(&hosts).and_then(|()| sync_name(&hosts)).map_err(named(&hosts))?;
        }
        Ok(self.config)
    }

    /// Writes the host's files. `more` adds the cluster key and whatever else the command has.
    pub fn install(
        self,
        market_toml: &str,
        more: impl FnOnce(&Config) -> io::Result<()>,
    ) -> io::Result<Config> {
        let mut undo = Undo::default();
        let settings = self.place.config().with_file_name("");
        let data = self.place.data();
        // First, because both may be one directory.
        undo.make(&data, 0o750)?;
        undo.make(&settings, 0o755)?;
        // Of two commands at once, the second finds the files of the first.
        // A restore locks the control directory too, which in a migrated venue may be this one.
        let locked = if self.config.control().directory == data { &data.join("..") } else { &data };
        let lock = File::open(locked).map_err(named(locked))?;
        lock.lock()?;
        if self.place.config().exists() {
            self.place.check_empty()?;
        }
        if self.place.directory.is_none() {
            give_to_service([&data, &self.place.market()].into_iter().filter(|it| it.exists()))?;
        }
        become_owner(&data);
        // A `join` that was killed may have left these.
        let host_file = self.place.config().with_file_name(HOST_FILE);
        for file in [&host_file, &self.config.control().hosts_file()] {
            if file.exists() {
                fs::remove_file(file).map_err(named(file))?;
            }
        }
        // Dropped before the lock.
        let mut written = Undo::default();
        written.watch(&settings)?;
        written.watch(&data)?;

        let control = self.config.control();
        private_directory(&control.directory)?;
        if let Some(text) = &self.hosts_toml {
            private_directory(&control.hosts_file().with_file_name(""))?;
            write_new(&control.hosts_file(), text, 0o600)?;
        }
        let entry = self.config.service().map(|service| &service.order_entry);
        let access = entry.and_then(|entry| entry.access_file.as_ref());
        if let Some(file) = access.filter(|file| file.starts_with(&data) && !file.exists()) {
            private_directory(&file.with_file_name(""))?;
            write_new(file, "", 0o640)?;
        }
        more(&self.config)?;
        let market = self.place.market();
        if fs::read(&market).ok().is_none_or(|bytes| bytes != market_toml.as_bytes()) {
            written.set_aside(&market)?;
            write_new(&market, market_toml, 0o640)?;
        }
        if let Ok(parsed) = Market::parse(&market, market_toml) {
            crate::market::set_base(&self.config, &market, &parsed.outline())?;
        }
        write_new(&host_file, &self.host.text(), 0o640)?;
        // Last and in one step, because the host counts as set up once this file exists.
        let node_file = self.place.config();
        replace(&node_file, 0o640, self.node_toml.as_bytes()).map_err(named(&node_file))?;
        (undo.is_done, written.is_done) = (true, true);
        Ok(self.config)
    }
}

/// Gives files to the user of the shipped service, if root runs this and the package has made that
/// user.
fn give_to_service<'a>(paths: impl Iterator<Item = &'a PathBuf>) -> io::Result<()> {
    if !is_root() || !Command::new("id").arg(USER).output()?.status.success() {
        return Ok(());
    }
    let output = Command::new("chown").args(["-RH", &format!("{USER}:")]).args(paths).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(io::Error::other(said.trim().to_owned())) }
}

/// Takes changes back when it is dropped before they are done.
#[derive(Debug, Default)]
struct Undo {
    /// Directories that were made, outermost first.
    made: Vec<PathBuf>,
    /// Directories, each with the entries that it had.
    watched: Vec<(PathBuf, Vec<PathBuf>)>,
    /// A file, and the name that it has now.
    moved: Option<(PathBuf, PathBuf)>,
    is_done: bool,
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

impl Undo {
    fn make(&mut self, folder: &Path, mode: u32) -> io::Result<()> {
        let missing: Vec<_> = folder.ancestors().take_while(|above| !above.exists()).collect();
        self.made.extend(missing.iter().rev().map(|made| made.to_path_buf()));
        create_directory_with(folder, mode).map_err(named(folder))?;
        // Whatever root's umask is, the service's user must reach its settings.
        let set = |made: &Path| fs::set_permissions(made, Permissions::from_mode(mode));
        missing.into_iter().try_for_each(set).map_err(named(folder))
    }

    fn watch(&mut self, folder: &Path) -> io::Result<()> {
        let had = entries(folder).map_err(named(folder))?;
        // An empty directory may be a mount point for the logs.
        let empty = had.iter().filter(|entry| entries(entry).is_ok_and(|inner| inner.is_empty()));
        let empty = empty.filter(|entry| entry.ends_with("control") || entry.ends_with("logs"));
        self.watched.extend(empty.map(|entry| (entry.clone(), Vec::new())));
        self.watched.push((folder.to_owned(), had));
        Ok(())
    }

    /// Keeps a file of the user under another name.
    fn set_aside(&mut self, file: &Path) -> io::Result<()> {
        if file.exists() {
            let mut names = (1..).map(|number| file.with_added_extension(format!("old-{number}")));
            let aside = names.find(|name| !name.exists()).expect("endless");
            fs::rename(file, &aside).map_err(named(file))?;
            let _nobody_reads = writeln!(
                io::stdout(),
                "{} differed, and is now {}.",
                file.display(),
                aside.display()
            );
            self.moved = Some((file.to_owned(), aside));
        }
        Ok(())
    }
}

impl Drop for Undo {
    /// Errors are not reported, because the error that led here is.
    fn drop(&mut self) {
        if self.is_done {
            return;
        }
        if let Some((file, aside)) = &self.moved {
            let _ = fs::rename(aside, file);
        }
        for (folder, had) in &self.watched {
            for entry in entries(folder).into_iter().flatten().filter(|entry| !had.contains(entry))
            {
                let _ = fs::remove_file(&entry).or_else(|_| fs::remove_dir_all(&entry));
            }
        }
        for folder in self.made.iter().rev() {
            let _ = fs::remove_dir(folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_event_store::ControlFile;

    use super::*;

    #[test]
    fn a_restore_can_open_a_control_file_in_the_data_directory() {
        // A control file is refused in memory, where /tmp may be.
        let folder = tempfile::tempdir_in("/var/tmp").unwrap();
        let data = folder.path().join("data");
        let file = format!("control.directory = '{}'\n[venue]", data.display());
        let plan = Place::within(&data).plan(1, &file, None).unwrap();
        let open = |_: &Config| {
            ControlFile::open(&data.join("control")).map(drop).map_err(io::Error::other)
        };
        plan.install("", open).unwrap();
        assert_eq!(fs::read_to_string(data.join("node.toml")).unwrap(), file);
    }

    #[test]
    fn a_host_without_its_node_file_is_not_told_to_start() {
        let folder = tempfile::tempdir_in("/var/tmp").unwrap();
        let place = Place::within(folder.path());
        let write_key = |config: &Config| fs::write(&config.control().cluster_key_file, "key");
        place.plan(1, "[venue]", None).unwrap().install("", write_key).unwrap();
        assert!(place.check_empty().unwrap_err().to_string().contains("Start it"));
        // A power cut came before the last file, or before the last two.
        for file in ["node.toml", HOST_FILE] {
            fs::remove_file(folder.path().join(file)).unwrap();
            let error = place.check_empty().unwrap_err().to_string();
            assert!(error.contains("was interrupted") && !error.contains("Start it"), "{error}");
        }
    }
}
