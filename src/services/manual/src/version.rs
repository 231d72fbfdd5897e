//! Marks the programs of the trial build, which `make run`, `make build` and `make cluster` make.

use clap::Command;

/// Whether this program was built with `.config/demo.toml`.
pub const IS_TRIAL: bool = option_env!("RIALTO_TRIAL_BUILD").is_some();
/// The warning that `--version` and the doctor print in a trial build.
pub const TRIAL: &str = "trial build: its companions need up to three times the CPU";
/// The remedy printed with it.
pub const TRIAL_REMEDY: &str = "for production, use `make install` or `make deb`";

/// Adds the mark to `--version`, below the line that scripts read.
pub(crate) fn marked_as_trial(command: Command) -> Command {
    let Some(version) = command.get_long_version().or(command.get_version()) else {
        return command;
    };
    let text: &str = format!("{version}\n{TRIAL};\n{TRIAL_REMEDY}").leak();
    command.long_version(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mark_follows_the_unchanged_first_line() {
        let plain = Command::new("rialto").version("0.1.6");
        for command in [plain.clone(), plain.long_version("0.1.6 (DPDK 22.11)")] {
            let expected = command.render_long_version() + "trial build: ";
            assert!(marked_as_trial(command).render_long_version().starts_with(&expected));
        }
    }
}
