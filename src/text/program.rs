//! The error of every program that runs another one of its directory.

/// The text that follows the path of a missing program, which `package` builds.
#[must_use]
pub fn missing(package: &str) -> String {
    let make = if package == "rialto-bench" { "make bench" } else { "make build" };
    format!(
        "not there. It is a program of its own: run `{make}`, or cargo build --release --package \
         {package}, and keep it beside this one"
    )
}
