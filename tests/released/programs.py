#!/usr/bin/env -S python3 -B
"""Compiles the tests and examples of releases against this tree, and runs the tests.

usage: programs.py [--all] [RELEASE] [ARGUMENTS OF NEXTEST]

They are programs written against a release, so they show that what it promised still holds.
Each release is unpacked in target/released. Its packages keep only their tests and examples, and
the harness. They link the libraries and run the programs of this tree's build of the tests.

Every test is compiled. One runs only if neither this tree nor a later release of this run has its
text. With --all each runs, which also tries their old set-up code, and takes hours.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

from texts import Test, known_names, tests_of

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
WORKSPACE = TARGET / "released"
HARNESS = "rialto-site"
PROGRAM = "tests/released/program.sh"
SETTINGS = ".config/nextest.toml"
# What set-up has installed.
INSTALLED = [
    ".python",
    "tests/page/node_modules",
    "tests/parties/soupbintcp/node_modules",
    "src/services/fix/tests/jspurefix/node_modules",
]
# Inner crates are not promised. These replacements, in this order, follow what has moved.
MOVED = {
    "rialto_registry": "rialto_control_plane::registry",
    "rialto_admin::venue::token": "rialto_control_plane::membership::token",
    "rialto_admin::venue": "rialto_control_plane::requests",
    "steward_socket(&config)": "socket_path(&config.control().directory)",
    "steward_socket": "socket_path",
    ".patience(SOON)": ".timeout(SOON)",
    "prune(2, &self.scratch.archives(),": "prune(2, 1..=u64::MAX,",
    "prune(2, &copies,": "prune(2, 1..=u64::MAX,",
    # A test of 0.1.4 that makes an old schema from the newest overlooked this index.
    "balances_of_day; DROP INDEX IF": "balances_of_day; DROP INDEX candles_of_day; DROP INDEX IF",
    # On a busy host, archiving takes longer than the broker who logs in next may stay silent.
    "// The newest snapshot then lies": """eventually("the first day is archived", || {
        [1, 2].iter().all(|host| venue.log_text(*host).contains("and verified"))
    });
    // The newest snapshot then lies""",
    # A node that has just started counts as lagging, so the leader refuses a transfer to it.
    "comes_to_have(next, leader);\n    let config =": """comes_to_have(next, leader);
    rialto_site::eventually("the successor is fit, and the leader knows", || {
        cluster.counter(next, "health.checked_s") > 0
            && cluster.counter(next, "health.troubles") == 0
            && cluster.counter(leader, "replica.fit_voters") == 2
    });
    let config =""",
    # The share of frames that a start skips depends on how the orders were batched.
    "checked < frames * 9 / 10": "checked < frames",
    '#[path = "../src/main.rs"]': f'#[path = "{ROOT}/src/main.rs"]',
}
# Files without tests whose helpers use inner items that are gone. Those of a later release, which
# fit the earlier harness, take their place.
REPLACED = {"src/services/venue/tests/registry/main.rs": "0.1.3"}
# The tests that are left out of every release.
LEFT_OUT = [
    # Entry points of child processes.
    "test(=site::a_node) | test(=onboarding::a_desk) | test(=process::child)",
    # It checks the release's own page, and nothing of this tree.
    "test(the_page_passes_its_own_checks)",
    # The part `tests` runs the same seeds in the same simulator, which is this tree's.
    "test(three_hundred_clusters_keep) | test(clusters_with_new_seeds_keep)",
    # It clones the release's own tree, which is unpacked without git.
    "test(the_package_installs_from_a_wheel_and_from_git_and_trades)",
    # These compare the release's pages with lists that have grown.
    "test(the_reference_has_every_configuration_key)",
    "test(the_committed_document_is_that_of_the_program)",
    "test(the_tables_are_those_of_the_program)",
    "test(the_dictionaries_are_those_of_the_program)",
    "test(=replay::every_figure_is_reported_and_no_file_remains)",
    # It compares the release's number with that of the manifest that this script writes.
    "test(every_package_has_the_number_of_this_release)",
    # These expect the backlog of a stopped firm to be read slowly, and to trade afterwards.
    "test(a_flood_is_named_and_slowed_only_while_its_firm_is_stopped_also_after_a_restart)",
    "test(a_stopped_firm_is_slowed_over_fix_where_the_gateway_rejects_by_itself)",
    # It expects a flood to end with a reset, and not with a debug packet that has the reason.
    "test(session_that_stays_over_its_limit_is_disconnected)",
    # It expects only TCP and UDP from a DPDK port, which also sends IGMP reports for the feed.
    "test(=tshark::tshark_accepts_every_frame_and_finds_the_messages_of_the_log)",
    # It takes the file of a segment for proof that the log has reached the segment before, but
    # several are now prepared ahead.
    "test(a_broker_is_told_when_events_were_retired_before_their_reports)",
    # It expects a file of orders to be sent up to its bad line, and a bare CR to be refused.
    "test(a_script_is_entered_whole_or_fails_with_the_cause)",
]
# Those that are left out of the releases before version 7 of the rules.
BEFORE_VERSION_7 = [
    # These expect an iceberg that shows less than a hundredth, or no halt in a break.
    "test(a_statement_has_all_movements_of_a_busy_day) | test(every_trade_of_a_sweep_can_be_read)",
    "test(a_break_keeps_day_orders_takes_cancels_and_ends_by_auction)",
    # It expects `top` to show no snapshot server among the readers.
    "test(a_reader_that_falls_behind_is_marked_in_the_overview)",
    # These expect a start to fail on damage that it now repairs from the other hosts.
    "test(a_damaged_log_is_refused_and_a_new) | test(a_damaged_log_of_an_observer_is_refused)",
]
# Those that are left out of the releases before version 5 of the rules.
BEFORE_VERSION_5 = [
    *BEFORE_VERSION_7,
    # These read the page's wording, which is not promised: rows had codes without names.
    "test(page::a_customer) | test(an_order_of_the_page_trades_and_is_in_the_feed)",
    # These expect the release's schema of the reporter.
    "test(the_dictionary_has_every_table_and_every_column)",
    "test(a_server_whose_partitions_have_keys_from_their_tables_is_brought_to_this_version)",
    "test(a_database_of_the_first_version_is_brought_to_this_one)",
    "test(a_database_has_its_indexes_once_it_has_caught_up)",
    # These expect sessions to be read in turns, and not in the order of arrival.
    "test(flooding_session_gets_its_turns) | test(are_read_in_turns_too)",
    "test(session_fills_a_frame_while_it_trades_alone_and_has_one_turn_beside_another)",
    # These expect no answers for a peer without ARP, and no count of an empty datagram.
    "test(unreachable_peer_delays_no_others_and_gets_its_messages_later)",
    "test(a_session_cannot_be_read_or_ended_without_its_address_and_secret)",
]
# Those that are left out of the releases before version 4 of the rules.
BEFORE_VERSION_4 = [
    *BEFORE_VERSION_5,
    # These expect FIX to know neither GTC nor stop orders.
    "test(what_is_refused_has_its_reason)",
    "test(no_answer_repeats_a_value_that_is_not_valid_fix)",
    # It expects a login to the day before to be rejected.
    "test(=day::a_day_ends_and_the_next_one_begins)",
    # These expect a split of a past date without `--late`, or new limits within a date.
    "test(short_sale_bans_apply_at_once_and_splits_and_new_names_between_two_days)",
    "test(changes_are_measured_from_the_last_close_also_after_a_restart_and_a_split)",
    "test(products_have_the_rules_that_orders_are_held_to_and_limits_follow_the_close)",
]
# These test programs read only the layout of the sources, and are not compiled.
OF_LAYOUT = ["tests/architecture.rs"]
# The releases, newest first, and the further tests that are left out of each.
RELEASES: dict[str, list[str]] = {}
RELEASES["0.1.6"] = []
RELEASES["0.1.5"] = [*BEFORE_VERSION_7]
RELEASES["0.1.4"] = [
    *BEFORE_VERSION_7,
    # It expects the reporter to verify a copy, which the log now records.
    "test(a_day_stays_without_a_sound_copy_and_an_interrupted_removal_ends_beside_a_reader)",
    # It expects no tax lots of an omitted firm.
    "test(other_firms_keep_their_trades_and_supervision_and_the_error_loads_their_orders)",
]
RELEASES["0.1.3"] = [
    *BEFORE_VERSION_5,
    # It expects a replay to lose the volume of an execution out of turn.
    "test(a_user_gains_nothing_by_a_skipped_order_or_a_midpoint_trade)",
    # It expects a close to be measured against the trade before, and not over twenty minutes.
    "test(each_report_finds_its_account_in_a_date_of_two_sessions)",
]
RELEASES["0.1.2"] = [
    *BEFORE_VERSION_4,
    # It expects a port's new secret without the second person of `four_eyes_keys`.
    "test(the_log_has_no_usable_secret_and_nothing_about_an_applicant)",
    # It may trace while Aeron still frees the streams with which the cluster was founded.
    "test(orders_replicated_over_aeron_make_no_system_call_on_any_host)",
    # It expects a new log to have the quota of client order ids.
    "test(an_account_has_a_quarter_of_its_firms_open_orders_and_ids_once_another_can_trade)",
    # It expects a follower to write the archive instead of fetching it.
    "test(a_host_that_begins_with_an_image_archives_the_open_day_itself)",
]
RELEASES["0.1.1"] = [
    *BEFORE_VERSION_4,
    # These expect no heartbeat of the feed within a second of its last message.
    "test(a_silent_feed_sends_heartbeats) | test(a_subscriber_detects_a_lost_datagram)",
    # It reserves huge pages on the host.
    "test(huge_pages) & package(=rialto-bench)",
    # These expect shares left of a replaced order, or an unknown cost of 0.
    "test(the_life_of_an_order_has_those_that_it_replaced_and_that_replaced_it)",
    "test(busted_trades_are_in_no_candle_and_no_gain)",
    # These expect a result that CHANGELOG.md lists as corrected.
    "test(what_the_exchange_refuses_has_its_reason)",
    "test(instruments_and_phases_are_told_in_both_versions)",
    "test(a_log_without_a_control_file_is_refused_and_a_new_incarnation_continues_it)",
    "test(an_unnecessary_new_incarnation_only_changes_the_session)",
    "test(a_new_incarnation_keeps_the_frames_before_a_hole_left_by_a_power_loss)",
    "test(a_power_loss_in_memory_mode_is_repaired_even_if_the_first_start_after_it_fails)",
    "test(an_emptied_node_does_not_create_its_cluster_a_second_time)",
    "test(bind_writes_the_files_of_the_kernel_and_verifies_the_driver)",
    "test(errors_name_the_cause_and_have_their_exit_status)",
    # These compare the release's pages or fixtures with lists that have grown.
    "test(the_documentation_lists_every_check)",
    "test(every_check_has_a_host_that_passes_and_one_that_does_not)",
    # It expects the suspensions of version 2 of the rules in a new log.
    "test(a_number_that_another_program_overtook_is_replaced)",
    # These compare whole JSON objects, which have gained keys.
    "test(a_trade_is_seen_by_its_buyer_and_by_everybody)",
    "test(yesterday_is_as_it_was)",
    # These read a wording, which is not promised.
    "test(a_desk_that_was_killed_between_approval_and_answer_deposits_once)",
    "test(money_moves_once_when_two_people_agree)",
    "test(a_snapshot_gives_the_same_results_without_identifying_data)",
    "test(commands_print_the_expected_output)",
    "test(a_small_terminal_shows_one_view_at_a_time)",
    "test(without_a_terminal_everything_is_printed_once)",
]


def commit(release: str) -> str:
    return subprocess.check_output([ROOT / "tests/released/commit.sh", release], text=True).strip()


def todays_tests() -> set[Test]:
    names = subprocess.check_output(["git", "ls-files", "*.rs"], cwd=ROOT, text=True)
    return tests_of(file.read_text() for name in names.split() if (file := ROOT / name).exists())


def build() -> tuple[dict[str, str], float]:
    """Builds this tree. Returns the environment that links with it, and when it last changed."""
    command = ["cargo", "test", "--workspace", "--features", "aeron", "--locked", "--no-run"]
    said = subprocess.check_output([*command, "--message-format=json-render-diagnostics"], cwd=ROOT)
    environment = {"CARGO_TARGET_DIR": str(TARGET), "RIALTO_BUILD": "released"}
    # Their tests put control files there, which are refused if /tmp is in memory.
    environment["TMPDIR"] = os.environ.get("TMPDIR", "/var/tmp")
    # The releases look only for the whole browser, which set-up does not install.
    if "CHROMIUM" not in os.environ and (shell := shutil.which("chromium-headless-shell")):
        environment["CHROMIUM"] = shell
    flags = ["--cap-lints=allow", f"-Ldependency={TARGET}/debug/deps"]
    libraries = []
    for message in map(json.loads, said.splitlines()):
        flags += [f"-L{path}" for path in message.get("linked_paths", [])]
        if message["reason"] != "compiler-artifact" or message["profile"]["test"]:
            continue
        # Only what runs at build time has none.
        if not message["profile"]["debug_assertions"]:
            continue
        name, file = message["target"]["name"], message["filenames"][0]
        if message["target"]["kind"] == ["bin"]:
            environment[f"CARGO_BIN_EXE_{name}"] = file
        elif file.endswith(".rlib") and name != "rialto_site":
            version = [*map(int, re.findall(r"\d+", message["package_id"].split("#")[1]))]
            libraries.append((name, version, len(message["features"]), file))
    # Of several builds of a crate, ours is the newest version with the most features.
    files = {name: file for name, _, _, file in sorted(libraries)}
    flags = sorted({*flags, *(f"--extern={name}={file}" for name, file in files.items())})
    changed = max(map(os.path.getmtime, files.values()))
    return environment | {"CARGO_ENCODED_RUSTFLAGS": "\x1f".join(flags)}, changed


def manifest(text: str, harness: Path) -> str:
    """A package's manifest without its library, programs and dependencies."""
    old = tomllib.loads(text)
    name = old["package"]["name"]
    features = [each for each in ("aeron", "dpdk", "tls") if each in old.get("features", {})]
    lines = ["[package]", f'name = "{name}"', 'version = "0.1.0"', 'edition = "2024"']
    lines += ["build = false", "autobins = false", "autobenches = false"]
    if name != HARNESS:
        lines += ["autolib = false", "[dependencies]", f'{HARNESS}.path = "{harness}"']
    lines += ["[features]", f"default = {features}", *(f"{each} = []" for each in features)]
    for each in old.get("example", []) + old.get("bench", []):
        lines += ["[[example]]", *(f'{k} = "{each[k]}"' for k in ("name", "path") if k in each)]
    return "\n".join(lines) + "\n"


def unpack(release: str, changed: float) -> set[Test]:
    """Makes the release the workspace, and returns its tests. Cargo compiles it again if `changed`
    is a later time."""
    tree = WORKSPACE / release
    archive = subprocess.check_output(["git", "archive", commit(release)], cwd=ROOT)
    tree.mkdir(parents=True, exist_ok=True)
    names = subprocess.check_output(["tar", "-xv", "-C", tree], input=archive).decode()
    files = [tree / name for name in names.splitlines()]
    sources = [file for file in files if file.suffix == ".rs"]
    numbers = {f'"{commit(each)}"': f'"{each}"' for each in RELEASES}
    for file in sources:
        name = str(file.relative_to(tree))
        text = "" if name in OF_LAYOUT else file.read_text()
        if name in REPLACED:
            show = ["git", "show", f"{commit(REPLACED[name])}:{name}"]
            text = subprocess.check_output(show, cwd=ROOT, text=True)
        for old, new in (MOVED | numbers).items():
            text = text.replace(old, new)
        file.write_text(text)
    for file in files:
        os.utime(file, (changed, changed))
    packages = {file.parent: file.read_text() for file in files if file.name == "Cargo.toml"}
    harness = next(folder for folder, text in packages.items() if f'name = "{HARNESS}"' in text)
    # Beside a lib.rs, `tests` has unit tests.
    members = [it for it in packages if (it / "tests").exists() and not (it / "lib.rs").exists()]
    for folder in {*members, harness}:
        (folder / "Cargo.toml").write_text(manifest(packages[folder], harness))
    (WORKSPACE / "Cargo.toml").write_text(
        f'[workspace]\nresolver = "3"\nmembers = {list(map(str, members))}\n'
        '[profile.dev]\ndebug = false\nincremental = false\nstrip = "debuginfo"\n'
    )
    for ours in INSTALLED:
        for place in tree / ours, tree / ours.removeprefix("src/services/"):
            if place.parent.exists() and not place.is_symlink():
                place.symlink_to(ROOT / ours)
    # Its own script would need git.
    (tree / PROGRAM).unlink(missing_ok=True)
    (tree / PROGRAM).symlink_to(ROOT / PROGRAM)
    compiled = (it for it in sources if any(it.is_relative_to(at / "tests") for at in members))
    own = (it for it in sources if it.is_relative_to(harness))
    return tests_of(file.read_text() for file in (*compiled, *own))


def main(arguments: list[str]) -> None:
    if {"-h", "--help"} & {*arguments}:
        print(__doc__)
        return
    runs_all = "--all" in arguments
    arguments = [each for each in arguments if each != "--all"]
    if arguments and re.fullmatch(r"[\d.]+", arguments[0]) and arguments[0] not in RELEASES:
        sys.exit(f"there are no tests of release {arguments[0]}, only of {', '.join(RELEASES)}")
    releases = [arguments.pop(0)] if arguments and arguments[0] in RELEASES else RELEASES
    environment, changed = build()
    known, failed = {body for _, body in todays_tests()}, []
    for release in releases:
        print(f"-- release {release}", flush=True)
        tests = unpack(release, max(changed, Path(__file__).stat().st_mtime))
        kept = f"not ({' | '.join(LEFT_OUT + RELEASES[release])})"
        command = ["cargo", "nextest", "run", "--workspace"]
        if not runs_all:
            kept += f" - test(/(^|::)({'|'.join(sorted(known_names(tests, known)))})$/)"
            known |= {body for _, body in tests}
            command.append("--no-tests=warn")
        command += ["--filterset", kept]
        # This tree's settings say which tests need the host for themselves. They name packages
        # that a release without such a file lacks.
        if (WORKSPACE / release / SETTINGS).exists():
            command += ["--config-file", str(ROOT / SETTINGS), "--profile", "long"]
        if "--no-run" not in arguments:
            command.append("--no-fail-fast")
        if subprocess.call([*command, *arguments], cwd=WORKSPACE, env=os.environ | environment):
            failed.append(release)
    if failed:
        sys.exit(f"failed: the tests of {' and '.join(failed)}")


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except subprocess.CalledProcessError as failed:
        sys.exit(f"failed: {' '.join(map(str, failed.cmd))}")
