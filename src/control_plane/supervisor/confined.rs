//! `rialto confined`: gives up the node's rights, and becomes one of its companions.
//!
//! A companion runs as the node's user. Landlock limits it to the files that are named here, keeps
//! it from signalling other processes, and from reading their memory and environment.

use std::convert::Infallible;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use caps::{CapSet, Capability, CapsHashSet};
use landlock::{
    ABI, Access as _, AccessFs, CompatLevel, Compatible as _, Ruleset, RulesetAttr as _,
    RulesetCreatedAttr as _, RulesetError, Scope, path_beneath_rules,
};
use rialto_runtime::logging::pass_on;
use rialto_runtime::sys::process::{
    die_with, give_way, ignore_hang_ups, leave_no_files, no_new_privileges,
};

/// The rights on files that are denied unless a rule grants them.
const HANDLED: ABI = ABI::V5;
/// The first version (Linux 5.19) under which a file can be moved to another directory.
const NEEDED: ABI = ABI::V2;

/// Arguments of `rialto confined`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// End with this process, which has started this one.
    #[arg(long, value_name = "PID")]
    child_of: u32,
    /// Run at the lowest priority.
    #[arg(long)]
    gives_way: bool,
    /// Keep the capability to listen on ports below 1024.
    #[arg(long)]
    low_ports: bool,
    /// A file or directory that the program may read and execute.
    #[arg(long, value_name = "PATH")]
    read: Vec<PathBuf>,
    /// A file or directory that it may also write.
    #[arg(long, value_name = "PATH")]
    write: Vec<PathBuf>,
    /// The program.
    program: PathBuf,
    /// Its arguments.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Whether the kernel can confine companions.
pub(super) fn has_landlock() -> bool {
    let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    ruleset.handle_access(AccessFs::from_all(NEEDED)).and_then(Ruleset::create).is_ok()
}

/// Replaces this process by the program.
///
/// # Errors
/// The rights cannot be given up, or the program cannot be run.
pub fn run(args: &Args) -> io::Result<Infallible> {
    ignore_hang_ups();
    if !die_with(args.child_of)? {
        return Err(io::Error::other("the node that started this program has ended"));
    }
    if args.gives_way {
        give_way()?;
    }
    // Without this, a program that root executes would get all capabilities back.
    no_new_privileges()?;
    drop_capabilities(args.low_ports).map_err(io::Error::other)?;
    if has_landlock() {
        restrict(args).map_err(io::Error::other)?;
    }
    // Aeron's driver opens its sockets without close-on-exec.
    let _needs_linux_5_11 = leave_no_files();
    let error = pass_on(&mut Command::new(&args.program)).args(&args.arguments).exec();
    let program = args.program.display();
    let why = format!("{program}: {error}; install it beside `rialto`, or see venue.without");
    Err(io::Error::new(error.kind(), why))
}

fn drop_capabilities(keeps_low_ports: bool) -> Result<(), caps::errors::CapsError> {
    let kept = keeps_low_ports.then_some(Capability::CAP_NET_BIND_SERVICE);
    // The ambient set shrinks with the inheritable one.
    for set in [CapSet::Inheritable, CapSet::Effective, CapSet::Permitted] {
        let has = caps::read(None, set)?;
        let left: CapsHashSet = kept.into_iter().filter(|kept| has.contains(kept)).collect();
        caps::set(None, set, &left)?;
    }
    Ok(())
}

/// A path that does not exist gets no rule.
fn restrict(args: &Args) -> Result<(), RulesetError> {
    let all = AccessFs::from_all(HANDLED);
    let write = all & !(AccessFs::Execute | AccessFs::MakeChar | AccessFs::MakeBlock);
    Ruleset::default()
        .handle_access(all)?
        .scope(Scope::Signal)?
        .create()?
        .add_rules(path_beneath_rules(&args.read, AccessFs::from_read(HANDLED)))?
        .add_rules(path_beneath_rules(&args.write, write))?
        .restrict_self()
        .map(drop)
}
