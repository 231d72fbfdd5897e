//! Lengthens the health deadlines of the programs that a test starts, so that a busy machine does
//! not fail it.

use std::cell::Cell;
use std::process::Command;

use rialto_runtime::deadlines::FACTOR_VARIABLE;

use crate::SOON;
use crate::scratch::is_test;

thread_local! {
    /// Benchmarks use this harness too, and measure what users get.
    static LENGTHENS: Cell<bool> = Cell::new(is_test());
}

/// For a test of lag or of a hang: the programs that this thread starts from now on judge health
/// as they do for users.
pub fn keep_users_deadlines() {
    LENGTHENS.set(false);
}

/// Gives a program the deadlines of this test. The shortest, a second, becomes [`SOON`].
pub(crate) fn with_deadlines(command: &mut Command) -> &mut Command {
    if LENGTHENS.get() {
        command.env(FACTOR_VARIABLE, SOON.as_secs().to_string())
    } else {
        command.env_remove(FACTOR_VARIABLE)
    }
}
