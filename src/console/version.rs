//! Names the kind of build in `--version`.

use clap::Command;

/// Whether this program was built with `.config/demo.toml`, as `make run`, `make build` and
/// `make cluster` do.
pub const IS_TRIAL: bool = option_env!("RIALTO_TRIAL_BUILD").is_some();
/// The warning that `--version` and the doctor print in a trial build.
pub const TRIAL: &str = "trial build: its companions need up to three times the CPU";
/// The remedy printed with it.
pub const TRIAL_REMEDY: &str = "for production, use `make install` or `make deb`";

/// The kind of this program's build, such as `release build`. A colon and details may follow.
#[must_use]
pub const fn build_kind() -> &'static str {
    // `hwconfig/dist.sh` sets this for the programs that it optimises further.
    match option_env!("RIALTO_BUILD_KIND") {
        Some(production) => production,
        None if IS_TRIAL => TRIAL,
        None if cfg!(debug_assertions) => "debug build",
        None => "release build",
    }
}

/// Adds the kind of build to `--version`, below the line that scripts read.
pub(crate) fn with_build_kind(command: Command) -> Command {
    let Some(version) = command.get_long_version().or(command.get_version()) else {
        return command;
    };
    let remedy = if IS_TRIAL { format!(";\n{TRIAL_REMEDY}") } else { String::new() };
    let text: &str = format!("{version}\n{}{remedy}", build_kind()).leak();
    command.long_version(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_build_follows_the_unchanged_first_line() {
        let plain = Command::new("rialto").version("0.1.6");
        for command in [plain.clone(), plain.long_version("0.1.6 (DPDK 22.11)")] {
            let expected = command.render_long_version() + build_kind();
            assert!(with_build_kind(command).render_long_version().starts_with(&expected));
        }
    }
}
