//! `rialto fix logout`, and the socket in the state directory at which the gateway takes it.
//!
//! The command sends a `CompID` and closes its side. The answer is `ok`, or an error as text. The
//! node of a venue sends nothing, to see that the gateway does not hang.

use std::fs::{self, Permissions};
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rialto_config::Config;
use rialto_control_plane::fix_socket::{SOCKET, at_socket};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;
use tokio::time::{sleep, timeout};

use crate::Failure;
use crate::gateway::Gateway;
use crate::journal::OWNER_ONLY;
use crate::serve::default_state;

const DONE: &str = "ok";
/// Time limit for a request and its answer.
const TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_BYTES_MAX: u64 = 256;

/// Arguments of `rialto fix logout`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto fix logout ALFA --config node.toml\n\n\
    Run it on the host that leads. The broker may log on again. To keep it out, remove its session \
    from the configuration and reload.")]
pub(crate) struct Args {
    /// The broker's `SenderCompID`.
    comp_id: String,
    /// The node's configuration file; by default the host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The state directory of a separate gateway, as given to `rialto fix serve`.
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
}

pub(crate) fn run(Args { comp_id, config, state }: &Args) -> Result<(), Failure> {
    let state = &if let Some(state) = state {
        state.clone()
    } else {
        let config = Config::load(&rialto_config::locate(config.as_deref())?)?;
        default_state(&config, config.venue())
    };
    let ask = |path: &str| {
        let mut stream = UnixStream::connect(path)?;
        let mut answer = String::new();
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(comp_id.as_bytes())?;
        stream.shutdown(Shutdown::Write)?;
        stream.read_to_string(&mut answer).map(|_| answer)
    };
    let answer = at_socket(state, ask).map_err(|error| Failure::File {
        path: state.join(SOCKET),
        why: format!("{error}; is a gateway running with this --state, and are you its user?"),
    })?;
    match answer.as_str() {
        DONE => Ok(writeln!(io::stdout(), "{comp_id} is logged out")?),
        "" => Err(Failure::Other("the gateway gave no answer; see its log".to_owned())),
        _ => Err(Failure::Other(answer)),
    }
}

/// Creates the socket, in place of that of an earlier run. Only the gateway's user may connect.
pub(crate) fn bind(state: &Path) -> Result<UnixListener, Failure> {
    let bind = |path: &str| {
        let _absent = fs::remove_file(path);
        let listener = UnixListener::bind(path)?;
        fs::set_permissions(path, Permissions::from_mode(OWNER_ONLY)).map(|()| listener)
    };
    at_socket(state, bind)
        .map_err(|error| Failure::File { path: state.join(SOCKET), why: error.to_string() })
}

/// Answers requests, one at a time; never returns.
pub(crate) async fn serve(listener: UnixListener, gateway: Arc<Gateway>) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            // File descriptors have run out.
            sleep(Duration::from_secs(1)).await;
            continue;
        };
        let answer = async {
            let mut comp_id = String::new();
            (&mut stream).take(REQUEST_BYTES_MAX).read_to_string(&mut comp_id).await?;
            let answer = match gateway.session(&comp_id) {
                None => format!("the gateway has no session {comp_id:?}"),
                Some(session) if session.log_out("logged out by the exchange").await => DONE.into(),
                Some(_) if !gateway.serves() => {
                    "this host does not lead; ask the one that does".into()
                }
                Some(_) => format!("{comp_id} is not logged on"),
            };
            stream.write_all(answer.as_bytes()).await
        };
        let _reported_by_the_command = timeout(TIMEOUT, answer).await;
    }
}
