//! Sets the program's build information: the commit, DPDK's version, and the parts left out.

use std::path::Path;
use std::process::Command;

/// Git appends to this file with every commit and checkout.
const HEAD_LOG: &str = ".git/logs/HEAD";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let commit = if release { commit() } else { "debug build".to_owned() };
    // Set by dpdk-sys, where DPDK is linked.
    let dpdk = std::env::var("DEP_DPDK_VERSION")
        .map_or("without DPDK".to_owned(), |version| format!("DPDK {version}"));
    // `rialto init` and `rialto join` look for the word "without" before each name.
    let mut parts = vec![commit, dpdk];
    for (feature, name) in [("AERON", "Aeron"), ("TLS", "TLS")] {
        if std::env::var_os(format!("CARGO_FEATURE_{feature}")).is_none() {
            parts.push(format!("without {name}"));
        }
    }
    println!("cargo::rustc-env=RIALTO_BUILD={}", parts.join(", "));
}

/// The commit, for release builds only, because every change of it compiles the crate again.
fn commit() -> String {
    // Cargo would treat a missing file, as in a worktree or an archive, as changed.
    if Path::new(HEAD_LOG).exists() {
        println!("cargo::rerun-if-changed={HEAD_LOG}");
    }
    let commit = git(&["rev-parse", "--short=12", "HEAD"]).unwrap_or_else(|| "unknown".to_owned());
    let changes = git(&["status", "--porcelain", "--untracked-files=no"]);
    if changes.is_some_and(|changes| !changes.is_empty()) { commit + "+changes" } else { commit }
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
