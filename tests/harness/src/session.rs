//! A session that stays logged in while its test waits for something else.

use std::fs::File;
use std::io::Write as _;
use std::ops::{Deref, DerefMut};
use std::os::fd::AsFd as _;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Incoming, SessionClient};
use rialto_protocol::wire::soup::CLIENT_HEARTBEAT;
use rialto_runtime::sync::lock;

/// A fifth of the silence after which the exchange ends a session.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

/// A client, and a thread that sends its heartbeats. The client alone sends them only while it
/// receives.
#[derive(Debug)]
pub struct Session {
    client: SessionClient,
    /// The thread's copy of the socket. Writers hold the lock, so no heartbeat splits a packet.
    socket: Arc<Mutex<File>>,
}

impl From<SessionClient> for Session {
    fn from(client: SessionClient) -> Self {
        let socket = Arc::new(Mutex::new(File::from(client.as_fd().try_clone_to_owned().unwrap())));
        let weak = Arc::downgrade(&socket);
        thread::spawn(move || {
            loop {
                thread::sleep(HEARTBEAT_INTERVAL);
                let Some(socket) = weak.upgrade() else { return };
                // UFO has the same bytes.
                let _the_test_notices_an_end = lock(&socket).write_all(&CLIENT_HEARTBEAT);
            }
        });
        Self { client, socket }
    }
}

impl Session {
    pub fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        self.client.queue(message)?;
        self.flush()
    }

    pub fn flush(&mut self) -> Result<(), ClientError> {
        let _writing = lock(&self.socket);
        self.client.flush()
    }

    pub fn receive(&mut self, timeout: Duration) -> Result<Option<Incoming<'_>>, ClientError> {
        let _writing = lock(&self.socket);
        self.client.receive(timeout)
    }

    pub fn logout(self) -> Result<(), ClientError> {
        let _writing = lock(&self.socket);
        self.client.logout()
    }

    /// Stops the thread, for a test of the client's own heartbeats.
    pub fn into_client(self) -> SessionClient {
        self.client
    }
}

impl Deref for Session {
    type Target = SessionClient;

    fn deref(&self) -> &SessionClient {
        &self.client
    }
}

impl DerefMut for Session {
    fn deref_mut(&mut self) -> &mut SessionClient {
        &mut self.client
    }
}
