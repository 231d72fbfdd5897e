//! The steward: threads in the process of a venue's node that do for other hosts what needs the
//! cluster key. It redeems join tokens, passes operators' requests to its node, and keeps the list
//! of hosts. It listens only on a Unix socket; the link faces the network, and has no such key.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddrV4;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use hmac::Mac as _;
use rialto_config::Config;
use rialto_config::secrets::{load_cluster_key, random};
use rialto_event_store::Identity;
use rialto_node::Request;
use rialto_protocol::types::ClusterKey;
use rialto_runtime::agent::real_time;
use rialto_runtime::log::{info, warn};
use serde::{Deserialize, Serialize};

use super::hosts::Hosts;
use super::joining::{Application, FILES_BYTES_MAX, Files};
use super::requests::{PURPOSE, Task, ask, mac, steward_socket};
use super::socket::{Answer, MESSAGE_BYTES_MAX, bind, receive, send};
use super::{about, counters, token};

/// Connections that are served at once; others wait.
const WORKERS: usize = 6;
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between two checks whether the node knows all listed hosts.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which a changed list of hosts is sent again, for hosts that were down.
const SPREAD_INTERVAL: Duration = Duration::from_secs(5);
/// How long an operator waits for the other hosts to get a changed list.
const SPREAD_WAIT: Duration = Duration::from_secs(3);

/// The one message of a connection to a steward. It follows the steward's random challenge.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Call {
    /// A new host asks for its files.
    Join(Application),
    /// A request of an operator or of another steward.
    Task {
        /// The [`Task`] in JSON.
        task: String,
        /// The HMAC of the challenge and that text.
        proof: [u8; 32],
    },
}

/// The steward of this host.
#[derive(Debug)]
pub struct Steward {
    /// The configuration with which the node started, and its file.
    config: Config,
    path: PathBuf,
    /// Held while the node is asked, because it takes one request at a time.
    node: Mutex<()>,
    /// Held while a token's record or the list of hosts changes.
    files: Mutex<()>,
}

fn lock(mutex: &Mutex<()>) -> MutexGuard<'_, ()> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn spawn(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("steward".to_owned()).spawn(work).map(drop)
}

impl Steward {
    /// Starts the steward if `config`, read from `path`, is of a venue with a cluster. It ends with
    /// the process. The node trades without it, so a failure is only logged.
    pub fn start(config: &Config, path: &Path) {
        if config.venue().is_none() || config.cluster().is_none() {
            return;
        }
        let (config, path) = (config.clone(), path.to_owned());
        let steward = Self { config, path, node: Mutex::default(), files: Mutex::default() };
        if let Err(error) = Arc::new(steward).listen() {
            warn!(%error, "this node cannot admit hosts or take requests from other hosts");
        }
    }

    fn listen(self: Arc<Self>) -> io::Result<()> {
        let listener = bind(&steward_socket(&self.config))?;
        for _ in 0..WORKERS {
            let (steward, listener) = (Arc::clone(&self), listener.try_clone()?);
            spawn(move || {
                for stream in listener.incoming() {
                    match stream {
                        // The caller reports a broken connection.
                        Ok(stream) => drop(steward.serve(stream)),
                        Err(_) => thread::sleep(CHECK_INTERVAL),
                    }
                }
            })?;
        }
        spawn(move || self.keep_hosts())
    }

    fn serve(&self, mut stream: UnixStream) -> io::Result<()> {
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        let mut challenge = [0; 32];
        random(&mut challenge).map_err(io::Error::other)?;
        send(&mut stream, &challenge)?;
        let answer = match receive(&mut stream, MESSAGE_BYTES_MAX)? {
            Call::Join(application) => self.admit(&application),
            Call::Task { task, proof } => {
                self.verify(&challenge, &task, &proof).and_then(|task| self.carry_out(task))
            }
        };
        let answer: Answer = answer.map_err(|error| error.to_string());
        send(&mut stream, &answer)
    }

    fn verify(&self, challenge: &[u8; 32], task: &str, proof: &[u8; 32]) -> io::Result<Task> {
        let key = load_cluster_key(&self.config.control().cluster_key_file);
        let signed =
            |key: &ClusterKey| mac(&key.derive(PURPOSE), challenge, task).verify_slice(proof);
        if !key.map_err(io::Error::other)?.each().iter().any(|key| signed(key).is_ok()) {
            return Err(io::Error::other("the request is not signed with this cluster's key"));
        }
        let unknown = "the node is of an earlier release, which does not know this request";
        serde_json::from_str(task).map_err(|_| io::Error::other(unknown))
    }

    fn carry_out(&self, task: Task) -> io::Result<String> {
        let control = &self.config.control().directory;
        let turn = (!matches!(task, Task::Hosts(_))).then(|| lock(&self.node));
        let said = match task {
            Task::Hosts(hosts) => return self.adopt(&hosts).map(|()| String::new()),
            Task::TransferTo(host) => return Request::transfer_to(host, control),
            Task::Node(Request::Add { host, address, votes }) => self.add((host, address, votes)),
            Task::Node(Request::Remove { host }) => self.remove(host),
            Task::Node(request) => return request.ask(control),
        }?;
        drop(turn);
        let _ = self.spread().recv_timeout(SPREAD_WAIT);
        Ok(said)
    }

    fn add(&self, new: (u32, SocketAddrV4, bool)) -> io::Result<String> {
        let hosts = Hosts::current(&self.config)?.with(new).map_err(io::Error::other)?;
        let [joined] =
            counters(&self.config.logs().directory, ["replica.voters"]).unwrap_or_default();
        if hosts.quorum() as u64 > joined {
            return Err(io::Error::other(format!(
                "only {joined} voters have joined, which would be no quorum of the listed ones \
                 after a restart: let the hosts that were added join first, or remove them"
            )));
        }
        let (host, address, votes) = new;
        let said = Request::Add { host, address, votes }.ask(&self.config.control().directory)?;
        self.change(hosts).map(|()| said)
    }

    fn remove(&self, host: u32) -> io::Result<String> {
        let hosts = Hosts::current(&self.config)?;
        let never_joined = |error: &io::Error| {
            hosts.address(host).is_some() && error.to_string().ends_with("is not a member")
        };
        let said = match (Request::Remove { host }).ask(&self.config.control().directory) {
            Err(error) if never_joined(&error) => {
                format!("host {host} had not joined, and was removed from the list of hosts")
            }
            said => said?,
        };
        self.change(hosts.without(host)).map(|()| said)
    }

    fn change(&self, mut hosts: Hosts) -> io::Result<()> {
        // With the time, the later change wins even if its leader had missed the earlier one.
        hosts.version = (hosts.version + 1).max(real_time().0 / 1_000_000);
        self.adopt(&hosts)
    }

    /// Stores `hosts` if it is newer. A removed host keeps its list, which must name the host.
    fn adopt(&self, hosts: &Hosts) -> io::Result<()> {
        let _files = lock(&self.files);
        let is_listed = hosts.address(self.config.node().id).is_some();
        if is_listed && hosts.version > Hosts::current(&self.config)?.version {
            hosts.store(&self.config)?;
            info!(hosts = ?hosts.all().collect::<Vec<_>>(), "the list of hosts has changed");
        }
        Ok(())
    }

    /// Sends the list of hosts to all others, if it was ever changed. The channel closes when each
    /// has answered or has failed.
    fn spread(&self) -> mpsc::Receiver<()> {
        let (open, closed) = mpsc::channel();
        let hosts = Hosts::current(&self.config).ok().filter(|hosts| hosts.version > 0);
        let hosts = hosts.unwrap_or_default();
        for (host, ..) in hosts.all().filter(|(host, ..)| *host != self.config.node().id) {
            let (config, open) = (self.config.clone(), open.clone());
            let task = Task::Hosts(hosts.clone());
            // A host that is not reached gets the list in a later round.
            let _ = spawn(move || drop((ask(&config, host, &task), open)));
        }
        closed
    }

    /// Spreads the list of hosts, and tells the node of hosts that were added since its start: only
    /// the leader of that moment expects them, and it may fail before they join.
    fn keep_hosts(&self) {
        let known = Hosts::configured(&self.config);
        let (mut told, mut spread_at) = (BTreeMap::new(), Instant::now());
        let mut round = None;
        loop {
            thread::sleep(CHECK_INTERVAL);
            let is_open =
                |round: &mpsc::Receiver<()>| round.try_recv() == Err(mpsc::TryRecvError::Empty);
            if Instant::now() >= spread_at && !round.as_ref().is_some_and(is_open) {
                (round, spread_at) = (Some(self.spread()), Instant::now() + SPREAD_INTERVAL);
            }
            let _node = lock(&self.node);
            let Ok(hosts) = Hosts::current(&self.config) else { continue };
            for new in hosts.all().filter(|new| known.all().all(|old| old != *new)) {
                let term = counters(&self.config.logs().directory, ["replica.leads"]);
                if told.insert(new, term) != Some(term) {
                    let (host, address, votes) = new;
                    // A follower refuses, but keeps the address.
                    let add = Request::Add { host, address, votes };
                    let _ = add.ask(&self.config.control().directory);
                }
            }
        }
    }

    /// Redeems a token. Returns the sealed files.
    fn admit(&self, application: &Application) -> io::Result<String> {
        let (control, host) = (&self.config.control().directory, application.host);
        let _files = lock(&self.files);
        let verified = token::verify(control, application, real_time().second());
        let verified = verified.map_err(io::Error::other)?;
        if Hosts::current(&self.config)?.address(host) != Some(verified.token.address) {
            return Err(io::Error::other(format!(
                "host {host} was removed from the cluster: `rialto cluster add` adds it again, and \
                 makes a new token"
            )));
        }
        let files = self.files().map_err(|error| {
            warn!(%error, host, "cannot hand the venue's files to a joining host");
            io::Error::other(format!(
                "host {} cannot read the venue's files, and its log says why: correct that, then \
                 join again with the same token",
                self.config.node().id
            ))
        })?;
        let sealed = application.seal(&verified.token, &files);
        let sealed = sealed.ok_or_else(|| io::Error::other("the key of the join is invalid"))?;
        verified.spend(control, application)?;
        info!(host, "a join token was used: the host has got the venue's files");
        Ok(sealed)
    }

    /// The files as they are now: an operator may have changed them since the node's start.
    fn files(&self) -> io::Result<Files> {
        let config = Config::load(&self.path).map_err(io::Error::other)?;
        let mut left = FILES_BYTES_MAX;
        let mut read = |path: &Path| {
            let text = rialto_text::file::read(path).map_err(|error| about(path, &error))?;
            let too_much = || about(path, &io::Error::other("the files exceed 64 MiB in all"));
            left = left.checked_sub(text.len()).ok_or_else(too_much)?;
            Ok(text)
        };
        let if_there = |read: io::Result<String>| match read {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        };
        let control = self.config.control();
        let access = config.service().and_then(|service| service.order_entry.access_file.as_ref());
        let mut files = Files {
            config: read(&self.path)?,
            market: if_there(read(&self.path.with_file_name("market.toml")))?.unwrap_or_default(),
            cluster_key: read(&control.cluster_key_file)?,
            hosts: if_there(read(&control.hosts_file()))?,
            access: access.map(|path| read(path)).transpose()?,
            identity: Identity::read(&control.directory)?,
            named: BTreeMap::new(),
        };
        for path in config.venue().iter().flat_map(|venue| venue.files()) {
            files.named.insert(path.to_owned(), read(path)?);
        }
        Ok(files)
    }
}
