//! The check whether a time service keeps this host's clock near UTC.

use rialto_node::checks::{Finding, Level, Question};
use rialto_runtime::sys::clock::{Synchronisation, synchronisation};

/// Nothing if the kernel does not answer, as under a filter of system calls.
pub(super) fn finding() -> Option<Finding> {
    synchronisation().ok().map(judge)
}

fn judge(clock: Synchronisation) -> Finding {
    let Synchronisation { is_synchronised, estimated_error, maximum_error } = clock;
    let (level, state, remedy) = if is_synchronised {
        (Level::Ok, "synchronised", None)
    } else {
        let remedy = "run chrony with `rtcsync`, or ptp4l and phc2sys: see docs/operating/hosts.md";
        (Level::Warning, "not synchronised", Some(remedy))
    };
    let text = format!(
        "the clock is {state}; the kernel estimates its error at {} us, and at most {} us",
        estimated_error.as_micros(),
        maximum_error.as_micros()
    );
    Finding { check: "time", question: Question::Host, level, text, remedy }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_clock_that_is_not_synchronised_is_a_warning_with_its_error() {
        let clock = Synchronisation {
            is_synchronised: false,
            estimated_error: Duration::from_micros(250),
            maximum_error: Duration::from_secs(16),
        };
        let Finding { level, text, .. } = judge(clock);
        assert_eq!(level, Level::Warning);
        assert!(text.contains("not synchronised") && text.contains("250 us, and at most 16000000"));
        assert_eq!(judge(Synchronisation { is_synchronised: true, ..clock }).level, Level::Ok);
        assert!(finding().is_some(), "the kernel answers");
    }
}
