//! The four benchmarks of a venue.

use crate::{figures, output, positive};

#[test]
fn a_day_that_the_disk_cannot_hold_is_refused_at_once() {
    let (output, _) = output(&["day", "--orders", "10000000000"]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("--drop-segments"), "{said}");
}

#[test]
fn memif_is_refused_for_a_cluster() {
    let (output, _) = output(&["load", "--highest", "--backend=memif", "--transport=udp"]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("--backend dpdk"), "{said}");
}

/// Holds a low rate for a second. Every request of every client must have its time.
fn assert_holds(setup: &[&str]) {
    let disk = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let arguments = ["--rates", "50", "--seconds", "1", "--disk", disk.path().to_str().unwrap()];
    let (result, _) = figures("load", &[&arguments, setup].concat());
    let held = &result["50"];
    assert_eq!(["fix", "rest", "echo"].map(|door| &held[door]["count"]), [1, 1, 20], "{held}");
    assert!(["ouch", "feed"].iter().all(|door| positive(&held[door]["p9999_ns"])), "{held}");
    assert!(positive(&held["node"]["running_percent"]) && held["feed_missing"] == 0, "{held}");
    assert!(positive(&held["threads"][0]["request_ns"]), "{held}");
    assert_eq!(std::fs::read_dir(disk.path()).unwrap().count(), 0);
}

#[test]
fn a_held_rate_has_the_latencies_of_every_door() {
    assert_holds(&[]);
}

/// Checks the result of one durability at 1,000 orders a second.
#[cfg(feature = "dpdk")]
pub(crate) fn assert_headline(result: &serde_json::Value, durability: &str, sessions: u32) {
    assert_eq!(result["host"]["durability"], durability);
    assert_eq!(result["host"]["jitter"].as_array().unwrap().len(), 2, "{result}");
    let rate = &result["1000"];
    for row in ["order", "echo", "late"] {
        assert!(positive(&rate[row]["p50_ns"]) && positive(&rate[row]["p9999_ns"]), "{rate}");
        let count = rate[row]["count"].as_u64().unwrap();
        assert!((500..2_000).contains(&count), "{row} has {count} of about 1,000 orders");
    }
    assert!(rate["undisturbed"]["count"].as_u64() <= rate["order"]["count"].as_u64(), "{rate}");
    let disturbances = ["page_faults", "sleeps", "stolen_ms"];
    assert!(disturbances.iter().all(|it| rate["order_thread"][it].is_u64()), "{rate}");
    assert!(rate["feed_missing"] == 0 && result["sessions"] == sessions, "{result}");
    assert!(positive(&result["full_load_per_s"]) && positive(&result["generator_per_s"]));
    let is_highest = result["limit"] == "node" && positive(&result["carried_per_s"]);
    assert_eq!(positive(&result["highest_per_s"]), is_highest, "{result}");
}

mod long {
    use super::*;

    #[test]
    fn a_rate_is_also_held_with_single_requests() {
        assert_holds(&["--singles"]);
    }

    #[test]
    fn a_rate_is_also_held_with_the_durability_memory() {
        assert_holds(&["--durability", "memory"]);
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn memif_is_measured_beside_kernel_sockets_up_to_the_highest_rate() {
        let loads = ["--one-in-flight", "--rates=500", "--highest", "--first-logon", "--seconds=1"];
        let place = ["--backend=memif,kernel", "--disk", env!("CARGO_TARGET_TMPDIR")];
        let (result, _) = figures("load", &[&loads[..], &place].concat());
        for of in [&result["kernel"], &result["memif"]] {
            for door in ["echo", "ouch", "feed", "fix", "rest"] {
                let loads = ["one_in_flight", "500"];
                assert!(loads.iter().all(|it| positive(&of[it][door]["p9999_ns"])), "{door}: {of}");
            }
            let costs = ["order_thread_cpu_ns", "other_threads_cpu_ns"];
            assert!(costs.iter().all(|cost| positive(&of["full_load"][cost])), "{of}");
            let held = of["search"].as_array().unwrap().iter().filter(|it| it["keeps_up"] == true);
            assert_eq!(
                held.filter_map(|it| it["rate"].as_u64()).max(),
                of["highest_per_s"].as_u64()
            );
            assert!(of["500"]["feed_missing"] == 0 && of["first_logon_ms"].is_u64(), "{of}");
        }
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn a_rate_is_held_on_three_hosts_with_each_transport() {
        assert_holds(&["--transport", "udp"]);
        assert_holds(&["--backend", "dpdk", "--transport", "multicast"]);
        if cfg!(feature = "aeron") {
            assert_holds(&["--backend", "dpdk", "--transport", "aeron"]);
        }
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn the_headline_has_each_rate_with_its_floor_and_its_conditions() {
        let disk = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let arguments = ["--rates=1000", "--seconds=1", "--disk", disk.path().to_str().unwrap()];
        let (result, _) = figures("headline", &[&arguments[..], &["--rounds=1"]].concat());
        assert_headline(&result, "disk", 32);
        assert_headline(&result["memory"], "memory", 32);
        for floor in ["bare_write", "bare_write_shared"] {
            let rate = &result["1000"];
            assert!(positive(&rate[floor]["p50_ns"]), "{rate}");
            assert!(positive(&result["figures"][format!("1000.over_{floor}")]["value"]), "{rate}");
            assert!(result["memory"]["1000"].get(floor).is_none(), "{result}");
        }
        assert!(positive(&result["figures"]["memory.1000.order.p50_ns"]["value"]), "{result}");
        assert_eq!(std::fs::read_dir(disk.path()).unwrap().count(), 0);
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn the_headline_keeps_each_round_and_draws_its_plots() {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let path = directory.path().to_str().unwrap();
        let load = ["--rounds=2", "--rates=1000,2000", "--seconds=1", "--durability=memory"];
        let files = ["--disk", path, "--plots", path, "--histograms", path];
        let (result, _) = figures("headline", &[&load[..], &files].concat());
        let read = |name| std::fs::read_to_string(directory.path().join(name)).unwrap();
        let rounds = result["rounds"].as_array().unwrap();
        assert_eq!(result["all_rounds"]["1000.order.p50_ns"]["rounds"], rounds.len());
        assert!(result["figures"]["2000.echo.p999_ns"]["rounds"].as_u64() >= Some(2), "{result}");
        for (number, round) in (1..).zip(rounds) {
            assert_headline(round, "memory", 32);
            assert!(read("headline.hlog").contains(&format!("\nTag=round{number}.2000.order,")));
        }
        assert!(read("latency-by-rate.svg").contains("its floor: an echo"));
        assert!(read("latency-by-percentile.svg").contains("at 1,000 orders a second"));
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn the_headline_is_measured_with_more_sessions_than_a_node_takes_by_default() {
        let load = ["--rates=1000", "--seconds=1", "--sessions=1100", "--durability=memory"];
        let disk = ["--rounds=1", "--disk", env!("CARGO_TARGET_TMPDIR")];
        let (result, _) = figures("headline", &[&load[..], &disk].concat());
        assert_headline(&result, "memory", 1_100);
    }

    #[test]
    fn a_result_of_all_benches_can_be_compared_with_and_its_distributions_are_files() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        let path = directory.to_str().unwrap();
        let (before, _) = figures("all", &["--quick", "--only", "load", "--histograms", path]);
        assert!(before["seconds"]["load"].is_u64(), "{before}");
        assert!(before["host"]["floors"].is_object(), "{before}");
        let read = |name| std::fs::read_to_string(directory.join(name)).unwrap();
        let log = read("load.hlog");
        for series in ["1000.ouch", "1000.echo", "43000.ouch"] {
            assert!(log.contains(&format!("\nTag={series},")), "{series} in {log}");
        }
        assert!(read("load.svg").contains("1000.ouch"));

        let [file, plot] = ["before.json", "plot.svg"].map(|name| format!("{path}/{name}"));
        std::fs::write(&file, before.to_string()).unwrap();
        let arguments = ["--rates=1000", "--seconds=1", "--compare", &file, "--plot", &plot];
        let (now, _) = figures("load", &arguments);
        let comparison = &now["comparison"];
        assert_eq!(comparison["same_host"], true, "{comparison}");
        let order = &comparison["figures"]["1000.ouch.p50_ns"];
        assert_eq!(order["before"], before["load"]["figures"]["1000.ouch.p50_ns"]["value"]);
        assert_eq!(order["now"], now["figures"]["1000.ouch.p50_ns"]["value"]);
        assert!(order["ratio"].is_f64() && order["verdict"].is_string(), "{order}");
        assert!(read("plot.svg").starts_with("<svg "));
    }

    #[test]
    #[cfg(feature = "dpdk")]
    fn the_headline_of_a_cluster_is_the_leaders_own_time_and_no_round_trip() {
        let transports = ["udp", "multicast", "aeron"];
        for transport in transports.iter().filter(|it| cfg!(feature = "aeron") || **it != "aeron") {
            let setup = ["--transport", transport, "--rounds=1", "--seconds=2"];
            let (result, _) = figures(
                "headline",
                &[&setup[..], &["--disk", env!("CARGO_TARGET_TMPDIR")]].concat(),
            );
            for result in [&result, &result["memory"]] {
                let leader = result["leader"].as_object().unwrap();
                assert!(
                    leader.keys().eq(["echo", "own_time", "to_answer", "to_append"]),
                    "{result}"
                );
                assert!(leader.values().all(|times| positive(&times["p50_ns"])), "{result}");
            }
        }
    }

    #[test]
    fn the_first_and_the_last_day_of_a_large_venue_have_their_costs() {
        let disk = env!("CARGO_TARGET_TMPDIR");
        let (days, _) =
            figures("history", &["--orders=2000", "--days=4", "--large", "--disk", disk]);
        for name in ["reporter.cpu_us", "backup_ms", "new_database_ms", "report.regulators_ms"] {
            assert!(positive(&days["first"][name]) && positive(&days["last"][name]), "{days}");
        }
    }

    /// The bench fails unless the feed is whole, the books are equal and the day is archived.
    #[test]
    fn every_program_and_broker_has_its_figures_and_no_file_remains() {
        let disk = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let arguments =
            ["--orders", "10000", "--rate", "2000", "--disk", disk.path().to_str().unwrap()];
        let (day, _) = figures("day", &arguments);
        crate::page::assert_fills("day", &day);
        for name in ["node", "shadow", "fix", "api", "reporter", "days"] {
            let program = &day["programs"][name];
            assert!(positive(&program["cpu_us"]) && positive(&program["end_mib"]), "{name}: {day}");
            assert!(program["restart_s"].is_number(), "{name}: {day}");
        }
        assert!(["ouch", "fix", "rest"].iter().all(|it| positive(&day["brokers"][it]["p99_ns"])));
        assert!(positive(&day["stored_bytes"]["archive"]) && positive(&day["billion"]["cores"]));
        assert_eq!(std::fs::read_dir(disk.path()).unwrap().count(), 0);
    }
}
