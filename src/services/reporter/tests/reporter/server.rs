//! A PostgreSQL server for a test, on a Unix socket in a separate directory.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rialto_reports::Location;
use rialto_site::{Scratch, succeeds};

use crate::until;

pub(crate) struct Server {
    directory: Scratch,
    process: Option<Child>,
    /// The TCP port on loopback, which takes TLS; by default there is none.
    port: Option<u16>,
}

impl Server {
    pub(crate) fn start() -> Self {
        let directory = Scratch::within(&std::env::temp_dir()).unwrap();
        if let Some((user, group)) = other_user() {
            chown(&directory, Some(user), Some(group)).unwrap();
        }
        let mut server = Self { directory, process: None, port: None };
        server.make_data();
        server.begin();
        server
    }

    /// Makes the data directory. `initdb` takes seconds, so only the first server of a build runs
    /// it, and the others unpack its result.
    fn make_data(&self) {
        let version = programs().display().to_string().replace('/', "-");
        let template =
            PathBuf::from(format!("{}/initdb{version}.tar", env!("CARGO_TARGET_TMPDIR")));
        let lock = fs::File::create(template.with_extension("lock")).unwrap();
        lock.lock().unwrap();
        if let Ok(template) = fs::File::open(&template) {
            drop(lock);
            succeeds(self.command("/bin/tar").args(["-xf", "-"]).stdin(template));
            return;
        }
        let mut initdb = self.command("initdb");
        initdb.args(["--auth=trust", "--username=reporter", "--encoding=UTF8", "--locale=C"]);
        succeeds(initdb.args(["--no-sync", "--wal-segsize=1", "-D", "data"]));
        let unfinished = template.with_extension("part");
        let file = fs::File::create(&unfinished).unwrap();
        succeeds(self.command("/bin/tar").args(["-cf", "-", "data"]).stdout(file));
        fs::rename(unfinished, template).unwrap();
    }

    /// A server with this certificate, whose key lies beside it, and its port.
    pub(crate) fn with_tls(certificate: &std::path::Path) -> (Self, u16) {
        let mut server = Self::start();
        server.crash();
        for (from, to) in [
            (certificate, "data/server.crt"),
            (&certificate.with_file_name("key.pem"), "data/server.key"),
        ] {
            let (to, (user, group)) = (server.directory.join(to), other_user().unzip());
            rialto_control_plane::files::write_private(&to, &fs::read(from).unwrap()).unwrap();
            chown(&to, user, group).unwrap();
        }
        let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        server.port = Some(port);
        server.begin();
        (server, port)
    }

    /// Starts the server, again if it was stopped.
    pub(crate) fn begin(&mut self) {
        let sockets = format!("unix_socket_directories={}", self.directory.display());
        let mut command = self.command("postgres");
        command.arg("-D").arg(self.directory.join("data"));
        // No network at all; and what a test writes need not survive the machine.
        for setting in ["listen_addresses=", &sockets, "fsync=off"] {
            command.args(["-c", setting]);
        }
        if let Some(port) = self.port {
            command.args(["-h", "127.0.0.1", "-l", "-p", &port.to_string()]);
        }
        let log = fs::File::create(self.directory.join("log")).unwrap();
        self.process = Some(command.stderr(log).stdout(Stdio::null()).spawn().unwrap());
        until("PostgreSQL starts", || self.config("postgres").connect(postgres::NoTls).is_ok());
    }

    /// Stops the server as in a crash: connections end, and open transactions are lost.
    pub(crate) fn crash(&mut self) {
        if let Some(mut process) = self.process.take() {
            let data = self.directory.join("data");
            let mut stop = self.command("pg_ctl");
            stop.args(["stop", "-m", "immediate", "-D"]).arg(data).stdout(Stdio::null());
            assert!(stop.status().unwrap().success());
            process.wait().unwrap();
        }
    }

    /// The socket as the host of a URL. Companions have no capabilities, also if root runs them.
    #[allow(dead_code, reason = "for the tests of desk and API")]
    pub(crate) fn host_for_companions(&self) -> String {
        fs::set_permissions(&self.directory, fs::Permissions::from_mode(0o755)).unwrap();
        self.directory.display().to_string().replace('/', "%2F")
    }

    /// An empty database.
    pub(crate) fn database(&self, name: &str) -> Location {
        let mut client = self.config("postgres").connect(postgres::NoTls).unwrap();
        client.batch_execute(&format!("CREATE DATABASE {name}")).unwrap();
        let server = rialto_reports::Server { config: self.config(name), root_certificate: None };
        Location::Server(Box::new(server))
    }

    pub(crate) fn config(&self, database: &str) -> postgres::Config {
        let mut config = postgres::Config::new();
        config.host_path(&self.directory).user("reporter").dbname(database);
        if let Some(port) = self.port {
            config.port(port);
        }
        config
    }

    /// A program of PostgreSQL's, or one with an absolute path, as the server's user: never root.
    fn command(&self, program: &str) -> Command {
        let path = programs().join(program);
        let mut command = if other_user().is_some() {
            let mut command = Command::new("setpriv");
            command
                .args(["--reuid=postgres", "--regid=postgres", "--clear-groups", "--"])
                .arg(path);
            command
        } else {
            Command::new(path)
        };
        command.current_dir(&self.directory);
        command
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.crash();
    }
}

/// Where Debian puts the newest version.
fn programs() -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let mut versions: Vec<_> = versions.map(|entry| entry.unwrap().path().join("bin")).collect();
    versions.sort();
    versions.pop().expect("PostgreSQL is missing; hwconfig/setup.sh test installs it")
}

/// User and group of `postgres`, if we are root.
fn other_user() -> Option<(u32, u32)> {
    let is_root = fs::metadata("/proc/self").unwrap().uid() == 0;
    let users = fs::read_to_string("/etc/passwd").unwrap();
    let user = users.lines().find(|line| line.starts_with("postgres:"))?;
    let mut fields = user.split(':').skip(2).map(|field| field.parse().unwrap());
    is_root.then(|| (fields.next().unwrap(), fields.next().unwrap()))
}
