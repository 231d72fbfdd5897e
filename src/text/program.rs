//! The error of every program that runs another one of its directory.

/// The text that follows the path of a missing program, which `package` builds.
#[must_use]
pub fn missing(package: &str) -> String {
    format!(
        "not there. It is a program of its own; build it with cargo build --release --package \
         {package}, and put it beside this one"
    )
}
