//! The `rialto-desk` program, which `rialto desk` runs.

use std::process::ExitCode;

use rialto_desk::{Arguments, run};
use rialto_runtime::logging::{fail, queued_stderr};

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-desk");
    rialto_runtime::sys::process::keep_files_private();
    let arguments = rialto_console::help::parse::<Arguments>();
    if let Err(error) = arguments.log.start(queued_stderr()) {
        fail("rialto", error);
        return ExitCode::FAILURE;
    }
    match run(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}
