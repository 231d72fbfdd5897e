//! The end of a node that has met a defect.

use std::io::{self, Write as _};
use std::sync::Once;

use rialto_engine::{Crash, EngineAgent};
use tracing::error;

/// Makes a panic in any thread end the process at once, because the other stages must not continue
/// without one of them.
pub(crate) fn abort_on_panic() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let default = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if let Some(Crash(words)) = info.payload().downcast_ref() {
                // Not through the log, whose thread may not run again.
                let _aborts_anyway = writeln!(io::stderr(), "rialto: {words}");
            } else {
                default(info);
                if EngineAgent::is_applying() {
                    return;
                }
                error!(%info, "panic: aborting");
            }
            std::process::abort();
        }));
    });
}
