//! The request handler: threads in a node's process that serve its Unix socket. The link faces the
//! network and has no cluster key, so signatures and join tokens are checked here.

use std::io::{self, Write as _};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use hmac::Mac as _;
use rialto_config::Config;
use rialto_config::secrets::load_cluster_key;
use rialto_runtime::sync::lock;
use socket2::SockRef;
use tracing::warn;

use super::hosts::{HostList, spawn};
use super::message::{COOKIE_FILE, Call, PURPOSE, Request, Signed, mac, socket_path};
use super::queue::{Queue, REPLY_TIMEOUT, Reply};
use super::socket::{Answer, MESSAGE_BYTES_MAX, bind, encode, receive, send};
use crate::error::Refusal;
use crate::files::write_private;
use crate::membership::admission::admit;
use crate::registry::random;
use crate::wait::within;

/// Connections that are served at once, each by a thread. Others wait in the socket's backlog.
const CONNECTIONS_MAX: usize = 64;
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause while no further connection can be served.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);
/// Interval between two checks that the socket and the cookie still exist.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node that stops waits for its last answers to be sent.
const STOP_MAX: Duration = Duration::from_secs(1);

/// Serves the socket of a node until it is dropped.
#[derive(Debug)]
pub struct Handler(Arc<Server>);

/// Each thread has a reference, so their count is that of the threads.
#[derive(Debug)]
struct Server {
    config: Config,
    /// Locked while the socket is made again or removed.
    listener: Mutex<Arc<UnixListener>>,
    cookie: [u8; 32],
    queue: Queue,
    /// Only a venue with a cluster has one.
    hosts: Option<Arc<HostList>>,
    /// The file of `config`. Locked while a token is redeemed.
    config_file: Mutex<Option<PathBuf>>,
}

impl Handler {
    /// Starts to fill `queue`. The caller must hold the lock of the control file. A node trades
    /// without its handler, so a failure is only logged.
    #[must_use]
    pub fn start(config: &Config, queue: &Queue) -> Option<Self> {
        let start = || {
            let cookie = random();
            let server = Arc::new(Server {
                config: config.clone(),
                listener: Mutex::new(listen(&config.control().directory, &cookie)?),
                cookie,
                queue: queue.clone(),
                hosts: HostList::start(config, queue)?,
                config_file: Mutex::default(),
            });
            let accepting = Arc::clone(&server);
            spawn(move || accepting.accept()).map(|()| Self(server))
        };
        let failed = |error: &io::Error| {
            warn!(%error, "this node takes no requests of `rialto cluster`, and admits no hosts");
        };
        start().inspect_err(failed).ok()
    }

    /// Admits joining hosts from now on. They get the configuration in `path`.
    pub fn admit_hosts(&self, path: &Path) {
        *lock(&self.0.config_file) = Some(path.to_owned());
    }
}

impl Drop for Handler {
    fn drop(&mut self) {
        self.0.queue.close();
        let listener = lock(&self.0.listener);
        // A script that copies the files of a stopped node would fail at a socket.
        let _ = fs::remove_file(socket_path(&self.0.config.control().directory));
        let _wakes_accept = SockRef::from(&**listener).shutdown(Shutdown::Both);
        drop(listener);
        // The operator whose request has ended the node still waits for the answer.
        let _ =
            within(STOP_MAX, || io::Result::Ok((Arc::strong_count(&self.0) == 1).then_some(())));
    }
}

impl Server {
    fn accept(self: &Arc<Self>) {
        while let Some(listener) = self.listener() {
            if self.has_room()
                && let Ok((stream, _)) = listener.accept()
            {
                let server = Arc::clone(self);
                // The client reports a broken connection.
                let _ = spawn(move || drop(server.serve(stream)));
            } else if !self.queue.is_closed() {
                thread::sleep(ACCEPT_PAUSE);
            }
        }
    }

    /// Whether another request can be served. The handler and its loop have a reference each.
    fn has_room(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) < CONNECTIONS_MAX + 2
    }

    /// `None` once the node stops. A cleaner of old files may have removed the socket.
    fn listener(&self) -> Option<Arc<UnixListener>> {
        let mut listener = lock(&self.listener);
        let control = &self.config.control().directory;
        if self.queue.is_closed() {
            return None;
        }
        if !(socket_path(control).exists() && control.join(COOKIE_FILE).exists())
            && control.exists()
            && let Ok(new) = listen(control, &self.cookie)
        {
            warn!("the socket for requests or its cookie was removed, and is made again");
            *listener = new;
        }
        Some(Arc::clone(&listener))
    }

    fn serve(&self, mut stream: UnixStream) -> io::Result<()> {
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        let challenge = random();
        send(&mut stream, &challenge)?;
        let reply = match receive(&mut stream, MESSAGE_BYTES_MAX)? {
            Call::Join(application) => match &*lock(&self.config_file) {
                Some(path) => admit(&self.config, path, &application),
                None => Err(Refusal::other("the node is starting: join again in a moment")),
            },
            Call::Task { task, proof } => {
                self.verify(&challenge, &task, &proof).and_then(|request| self.carry_out(request))
            }
        };
        stream.write_all(&match reply {
            Ok(text) => encode(&Answer::Ok(text)),
            Err(Refusal { cause, text }) => [encode(&Answer::Err(text)), encode(&cause)].concat(),
        })
    }

    fn verify(
        &self,
        challenge: &[u8; 32],
        task: &str,
        proof: &[u8; 32],
    ) -> Result<Signed, Refusal> {
        let has_signed = |key: [u8; 32]| mac(&key, challenge, task).verify_slice(proof).is_ok();
        let ring = || load_cluster_key(&self.config.control().cluster_key_file);
        if !has_signed(self.cookie)
            && !ring()
                .map_err(Refusal::other)?
                .each()
                .iter()
                .any(|key| has_signed(key.derive(PURPOSE)))
        {
            return Err(Refusal::other("the request is not signed with this cluster's key"));
        }
        let unknown = "the node is of an earlier release, which does not know this request";
        serde_json::from_str(task).map_err(|_| Refusal::other(unknown))
    }

    fn carry_out(&self, signed: Signed) -> Reply {
        let request = match signed {
            Signed::Node(request) | Signed::Bare(request) => request,
            Signed::Hosts(new) => {
                let no_list = || Refusal::other("this node keeps no list of hosts");
                return self.hosts.as_ref().ok_or_else(no_list)?.exchange(&new);
            }
        };
        match (request, &self.hosts) {
            (Request::Add { host, address, votes }, Some(hosts)) => hosts.add(host, address, votes),
            (Request::Remove { host }, Some(hosts)) => hosts.remove(host),
            (request, _) => self.queue.ask(request, REPLY_TIMEOUT),
        }
    }
}

fn listen(control: &Path, cookie: &[u8; 32]) -> io::Result<Arc<UnixListener>> {
    write_private(&control.join(COOKIE_FILE), cookie)?;
    let listener = bind(&socket_path(control))?;
    SockRef::from(&listener).set_read_timeout(Some(CHECK_INTERVAL))?;
    Ok(Arc::new(listener))
}
