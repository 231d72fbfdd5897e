//! Keeps the API keys, the blocklist and the TLS certificate current while the server runs.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{io, thread};

use rialto_broker::tls::Certificate;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::signals;

use crate::auth::keys::{Keys, KeysFile};

/// A change of the keys file takes two polls, and at most four.
const POLL: Duration = Duration::from_millis(100);

/// Starts a detached thread that polls the keys file, and reloads the certificate at SIGHUP. It has
/// a thread of its own so that neither a busy market nor busy clients delay a revocation.
pub(crate) fn start(
    keys: Arc<Keys>,
    access: Arc<ClientAccess>,
    mut file: Option<KeysFile>,
    certificate: Option<Arc<Certificate>>,
) -> io::Result<()> {
    let hangup = signals::reload()?;
    let watch = move || {
        loop {
            thread::sleep(POLL);
            access.refresh();
            if let Some(file) = &mut file {
                file.poll(&keys);
            }
            if hangup.swap(false, Ordering::Relaxed) {
                match certificate.as_deref().map(Certificate::reload) {
                    None => tracing::info!("SIGHUP: there is no TLS certificate to reload"),
                    Some(Ok(())) => tracing::info!("reloaded the TLS certificate"),
                    Some(Err(error)) => {
                        tracing::error!("{error}; the previous TLS certificate stays in use");
                    }
                }
            }
        }
    };
    thread::Builder::new().name("reload".to_owned()).spawn(watch).map(drop)
}
