//! The databases of a test: a SQLite file in its directory, or one on its PostgreSQL server.

use rialto_harness::Scratch;
use rialto_harness::postgresql::{Server, USER};
use rialto_reports::Location;

pub(crate) trait InFile {
    /// A SQLite database.
    fn sqlite(&self) -> Location;
}

pub(crate) trait OnServer {
    /// Creates an empty database.
    fn database(&self, name: &str) -> Location;
    /// The settings of a connection to a database.
    fn config(&self, database: &str) -> postgres::Config;
}

impl InFile for Scratch {
    fn sqlite(&self) -> Location {
        Location::File(self.join("report.db"))
    }
}

impl OnServer for Server {
    fn database(&self, name: &str) -> Location {
        self.create_database(name);
        let server = rialto_reports::Server { config: self.config(name), root_certificate: None };
        Location::Server(Box::new(server))
    }

    fn config(&self, database: &str) -> postgres::Config {
        let mut config = postgres::Config::new();
        config.host_path(self.sockets()).user(USER).dbname(database);
        if let Some(port) = self.port() {
            config.port(port);
        }
        config
    }
}
