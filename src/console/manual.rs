//! Writes the manual pages and the shell completions of a program, generated from its command line.
//!
//! Every program of Rialto calls [`on_request`] first. `rialto manual DIR` writes those of `rialto`
//! and runs the programs beside it with the option [`OPTION`].

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use clap::{Command, CommandFactory};
use clap_complete::Shell;

/// The option that makes a program write its pages to a directory and end. It must come first.
pub const OPTION: &str = "--manual";

/// The directory of each shell's completions, as Debian and freedesktop.org have them.
const SHELLS: &[(Shell, &str)] = &[
    (Shell::Bash, "bash-completion/completions"),
    (Shell::Zsh, "zsh/vendor-completions"),
    (Shell::Fish, "fish/vendor_completions.d"),
];

/// Writes the pages and ends the process if the program was started with [`OPTION`]. `T` is the
/// command line of `program`.
pub fn on_request<T: CommandFactory>(program: &'static str) {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let [option, directory] = &arguments[..] else { return };
    if option != OsStr::new(OPTION) {
        return;
    }
    let written = write(program, T::command(), Path::new(directory));
    if let Err(error) = &written {
        eprintln!("{program}: {}: {error}", Path::new(directory).display());
    }
    std::process::exit(i32::from(written.is_err()));
}

/// The name without hyphens. The few names live as long as the process, as clap needs them.
fn plain(program: &str) -> &'static str {
    program.replace('-', "").leak()
}

/// Makes bash complete `program subcommand ...` as the program of that subcommand does. The
/// completions of `program` must be written already.
///
/// # Errors
/// The operating system's error.
pub fn delegate(program: &str, to: &[(&str, &str)], directory: &Path) -> io::Result<()> {
    let cases = to.iter().map(|(subcommand, program)| format!("{subcommand}) echo {program} ;; "));
    let cases: String = cases.collect();
    let path = directory.join(SHELLS[0].1).join(program);
    let mut file = File::options().append(true).open(path)?;
    write!(file, "{}", BASH.replace("PROGRAM", program).replace("CASES", &cases))
}

/// Runs the completion of another program with the words behind the subcommand. It is in a file of
/// its own beside this one.
const BASH: &str = r#"
_PROGRAM_programs() {
    local other=$(case "${COMP_WORDS[1]}" in CASES esac)
    if [[ -z $other || $COMP_CWORD -lt 2 ]]; then
        _PROGRAM "$@"
        return
    fi
    local complete=_${other//-/} words=("$other" "${COMP_WORDS[@]:2}")
    declare -F "$complete" >/dev/null || source "${BASH_SOURCE[0]%/*}/$other" 2>/dev/null || return
    local COMP_WORDS=("${words[@]}") COMP_CWORD=$((COMP_CWORD - 1))
    "$complete" "$other" "$2" "$3"
}
complete -F _PROGRAM_programs -o bashdefault -o default PROGRAM
"#;

/// Writes the manual pages and completions of `program` below `directory`, which has the structure
/// of `/usr/share`.
///
/// # Errors
/// The operating system's error.
pub fn write(program: &'static str, command: Command, directory: &Path) -> io::Result<()> {
    let pages = directory.join("man/man1");
    fs::create_dir_all(&pages)?;
    // `rialto hw check` has the page rialto-hw-check(1).
    let called = command.get_bin_name().unwrap_or_else(|| command.get_name()).to_owned();
    let page = called.replace(' ', "-");
    // A program that goes by the name of another has only some of its subcommands.
    let is_part = program.starts_with(&format!("{called}-"));
    let mut command = command.bin_name(called).display_name(page);
    if is_part {
        command = command.disable_help_subcommand(true);
        command.build();
        for part in command.get_subcommands().filter(|part| !part.is_hide_set()) {
            clap_mangen::generate_to(part.clone(), &pages)?;
        }
    } else {
        clap_mangen::generate_to(command.clone(), &pages)?;
    }
    for (shell, place) in SHELLS {
        let place = directory.join(place);
        fs::create_dir_all(&place)?;
        let name = match shell {
            Shell::Bash => program.to_owned(),
            Shell::Zsh => format!("_{program}"),
            _ => format!("{program}.fish"),
        };
        let mut script = Vec::new();
        // For bash, clap mixes up the names of subcommands if that of the program has a hyphen.
        let called = if *shell == Shell::Bash { plain(program) } else { program };
        clap_complete::generate(*shell, &mut command.clone().name(called), called, &mut script);
        if called != program {
            // The last word of the last lines is the program.
            let text = String::from_utf8_lossy(&script);
            script = text.replace(&format!(" {called}\n"), &format!(" {program}\n")).into_bytes();
        }
        fs::write(place.join(name), script)?;
    }
    Ok(())
}
