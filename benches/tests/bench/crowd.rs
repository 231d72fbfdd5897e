//! `rialto bench api --crowd`.

mod long {
    use crate::{figures, positive};

    #[test]
    fn a_small_crowd_is_served_in_every_phase_and_closed_only_by_the_kill() {
        let (result, _) = figures("api", &["--crowd", "50", "--seconds", "1"]);
        let phases = result["crowd"]["phases"].as_array().unwrap();
        let has = |words| phases.iter().map(move |it| it["troubles"].to_string().contains(words));
        assert!(has("not served").eq([false; 5]), "{result}");
        assert!(has("closed").eq([false, false, false, false, true]), "{result}");
        assert!(positive(&phases[3]["book_age"]["p99_ns"]), "{result}");
    }
}
