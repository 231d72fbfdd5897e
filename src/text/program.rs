//! The error of every program that runs another one of its directory.

/// The text that follows the path of a missing program, which `package` builds.
#[must_use]
pub fn missing(package: &str) -> String {
    let is_of_venue = !["rialto-bench", "rialto-checker"].contains(&package);
    let make = if is_of_venue { "make build" } else { "make install" };
    format!(
        "not there. It is a program of its own: run `{make}`, or cargo build --release --package \
         {package}, and keep it beside this one"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_is_a_target_that_puts_the_program_beside_the_others() {
        assert!(missing("rialto-fix").contains("`make build`"));
        assert!(missing("rialto-bench").contains("`make install`"));
        assert!(missing("rialto-checker").contains("`make install`"));
    }
}
