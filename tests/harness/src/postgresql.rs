//! A PostgreSQL server for a test, on a Unix socket in a separate directory.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::scratch::profile_directory;
use crate::{Scratch, eventually, succeeds};

/// The superuser of every server.
pub const USER: &str = "reporter";

#[derive(Debug)]
pub struct Server {
    directory: Scratch,
    process: Option<Child>,
    /// The TCP port on loopback, which takes TLS; by default there is none.
    port: Option<u16>,
}

impl Server {
    pub fn start() -> Self {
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
        let folder = profile_directory().with_file_name("tmp");
        fs::create_dir_all(&folder).unwrap();
        let template = folder.join(format!("initdb{version}.tar"));
        let lock = fs::File::create(template.with_extension("lock")).unwrap();
        lock.lock().unwrap();
        if let Ok(template) = fs::File::open(&template) {
            drop(lock);
            succeeds(self.command("/bin/tar").args(["-xf", "-"]).stdin(template));
            return;
        }
        let mut initdb = self.command("initdb");
        initdb.args(["--auth=trust", "--username", USER, "--encoding=UTF8", "--locale=C"]);
        succeeds(initdb.args(["--no-sync", "--wal-segsize=1", "-D", "data"]));
        let unfinished = template.with_extension("part");
        let file = fs::File::create(&unfinished).unwrap();
        succeeds(self.command("/bin/tar").args(["-cf", "-", "data"]).stdout(file));
        fs::rename(unfinished, template).unwrap();
    }

    /// A server with this certificate, whose key lies beside it, and its port.
    pub fn with_tls(certificate: &Path) -> (Self, u16) {
        let mut server = Self::start();
        server.crash();
        for (from, to) in [
            (certificate, "data/server.crt"),
            (&certificate.with_file_name("key.pem"), "data/server.key"),
        ] {
            let (to, (user, group)) = (server.directory.join(to), other_user().unzip());
            fs::copy(from, &to).unwrap();
            // The server refuses a key that others can read.
            fs::set_permissions(&to, fs::Permissions::from_mode(0o600)).unwrap();
            chown(&to, user, group).unwrap();
        }
        let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        server.port = Some(port);
        server.begin();
        (server, port)
    }

    /// Starts the server, again if it was stopped.
    pub fn begin(&mut self) {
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
        let probe = || self.client("pg_isready").arg("--dbname=postgres").output().unwrap();
        eventually("PostgreSQL starts", || probe().status.success());
    }

    /// Stops the server as in a crash: connections end, and open transactions are lost.
    pub fn crash(&mut self) {
        if let Some(mut process) = self.process.take() {
            let data = self.directory.join("data");
            let mut stop = self.command("pg_ctl");
            stop.args(["stop", "-m", "immediate", "-D"]).arg(data).stdout(Stdio::null());
            assert!(stop.status().unwrap().success());
            process.wait().unwrap();
        }
    }

    /// The socket as the host of a URL. Companions have no capabilities, also if root runs them.
    pub fn host_for_companions(&self) -> String {
        fs::set_permissions(&self.directory, fs::Permissions::from_mode(0o755)).unwrap();
        self.directory.display().to_string().replace('/', "%2F")
    }

    /// The directory of the server's Unix socket.
    pub fn sockets(&self) -> &Path {
        &self.directory
    }

    /// The TCP port of a server with TLS. It is also a part of the socket's name.
    pub const fn port(&self) -> Option<u16> {
        self.port
    }

    /// Creates an empty database.
    pub fn create_database(&self, name: &str) {
        succeeds(self.client("createdb").arg(name));
    }

    /// A client program of PostgreSQL's that connects to this server's socket.
    fn client(&self, program: &str) -> Command {
        let mut command = self.command(program);
        command.args(["--username", USER, "--host"]).arg(self.sockets());
        command.args(self.port.map(|port| format!("--port={port}")));
        command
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
    let is_root = rialto_runtime::sys::owner::is_root();
    let users = fs::read_to_string("/etc/passwd").unwrap();
    let user = users.lines().find(|line| line.starts_with("postgres:"))?;
    let mut fields = user.split(':').skip(2).map(|field| field.parse().unwrap());
    is_root.then(|| (fields.next().unwrap(), fields.next().unwrap()))
}
