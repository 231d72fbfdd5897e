#!/usr/bin/env python3
"""Compiles the tests and examples of a release against this tree; with --run, also runs them.

They are programs written against the release, so they show that its public items are still there.
The release is unpacked in target/released. Its packages lose their sources and depend on those of
this tree instead, except for the harness, which the released tests bring with them.
Further arguments go to nextest.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

RELEASE = "86137802"
ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
TREE = TARGET / "released" / RELEASE
# The folders of the release that have tests. The first is the package rialto.
TESTED = [".", "api", "archive", "benches", "desk", "fix", "hosts", "manual", "reporter", "top"]
# What set-up has installed, by its place in the release.
INSTALLED = {
    ".python": ".python",
    "tests/page/node_modules": "tests/page/node_modules",
    "tests/parties/soupbintcp/node_modules": "tests/parties/soupbintcp/node_modules",
    "fix/tests/jspurefix/node_modules": "src/services/fix/tests/jspurefix/node_modules",
}
# The tests that --run leaves out.
LEFT_OUT = [
    # It reserves huge pages on the host.
    "test(huge_pages) & package(=released-rialto-bench)",
    # These expect schema 5, shares left of a replaced order, or an unknown cost of 0.
    "test(the_life_of_an_order_has_those_that_it_replaced_and_that_replaced_it)",
    "test(busted_trades_are_in_no_candle_and_no_gain)",
    "test(the_dictionary_has_every_table_and_every_column)",
    "test(a_server_whose_partitions_have_keys_from_their_tables_is_brought_to_this_version)",
    "test(a_database_of_the_first_version_is_brought_to_this_one)",
    # These expect a result that docs/reference/compatibility.md lists as corrected.
    "test(what_the_exchange_refuses_has_its_reason)",
    "test(what_is_refused_has_its_reason)",
    "test(instruments_and_phases_are_told_in_both_versions)",
    "test(a_log_without_a_control_file_is_refused_and_a_new_incarnation_continues_it)",
    "test(an_unnecessary_new_incarnation_only_changes_the_session)",
    "test(a_new_incarnation_keeps_the_frames_before_a_hole_left_by_a_power_loss)",
    "test(a_power_loss_in_memory_mode_is_repaired_even_if_the_first_start_after_it_fails)",
    "test(an_emptied_node_does_not_create_its_cluster_a_second_time)",
    # It expects the suspensions of version 2 of the rules in a new log.
    "test(a_number_that_another_program_overtook_is_replaced)",
    # These compare whole JSON objects, which have gained keys.
    "test(a_trade_is_seen_by_its_buyer_and_by_everybody)",
    "test(yesterday_is_as_it_was)",
    # These read the layout of the sources or a wording, neither of which is promised.
    "binary(=architecture)",
    "test(the_committed_document_is_that_of_the_program)",
    "test(a_desk_that_was_killed_between_approval_and_answer_deposits_once)",
    "test(money_moves_once_when_two_people_agree)",
    "test(the_tables_are_those_of_the_program)",
    "test(a_snapshot_gives_the_same_results_without_identifying_data)",
    "test(commands_print_the_expected_output)",
    "test(a_small_terminal_shows_one_view_at_a_time)",
    "test(without_a_terminal_everything_is_printed_once)",
]


def cargo(*arguments, cwd=ROOT, **options):
    return subprocess.run(["cargo", *arguments], cwd=cwd, check=True, **options)


def unpack():
    if TREE.exists():
        return
    archive = subprocess.run(
        ["git", "archive", RELEASE], cwd=ROOT, check=True, stdout=subprocess.PIPE
    )
    TREE.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", TREE], input=archive.stdout, check=True)


def released(path):
    return subprocess.check_output(["git", "show", f"{RELEASE}:./{path}"], cwd=ROOT, text=True)


def redirect(folder, packages):
    """Makes the dependencies of a released package those of this tree."""
    text = released(f"{folder}/Cargo.toml")
    name = re.search(r'^name = "(.*)"', text, re.MULTILINE)[1]

    def place(found):
        ours = packages[found[1]]
        return found[0] if found[1] == "rialto-site" else f'{found[1]} = {{ path = "{ours}"'

    text = re.sub(r'^((?:rialto|dpdk)[\w-]*) = \{ path = "[^"]*"', place, text, flags=re.MULTILINE)
    if folder != "site":
        only_tests = "autolib = false\nautobins = false\nbuild = false"
        text = text.replace(f'name = "{name}"', f'name = "released-{name}"\n{only_tests}', 1)
        if (TREE / folder / "src/lib.rs").exists():
            itself = f'{name} = {{ path = "{packages[name]}", default-features = false }}'
            text = text.replace("\n[dependencies]\n", f"\n[dependencies]\n{itself}\n")
    if folder == ".":
        members = json.dumps([*TESTED[1:], "site"])
        text = re.sub(r"^members = .*", f"members = {members}", text, flags=re.MULTILINE)
        text = re.sub(r'^(\w+) = \["dep:', r'\1 = ["rialto/\1", "dep:', text, flags=re.MULTILINE)
        text = text.replace('default-run = "rialto"\n', "")
        # The profiles of this tree, so that dependencies are not compiled again.
        ours = (ROOT / "Cargo.toml").read_text()
        text = text[: text.index("[profile.dev]")] + ours[ours.index("[profile.dev]") :]
    (TREE / folder / "Cargo.toml").write_text(text)


def main(arguments):
    is_run = arguments[:1] == ["--run"]
    found = cargo("metadata", "--no-deps", "--format-version=1", stdout=subprocess.PIPE).stdout
    found = json.loads(found)["packages"]
    packages = {each["name"]: Path(each["manifest_path"]).parent for each in found}
    unpack()
    for folder in [*TESTED, "site"]:
        redirect(folder, packages)
    shutil.copy(ROOT / "Cargo.lock", TREE)

    environment = os.environ | {"CARGO_TARGET_DIR": str(TARGET), "RIALTO_BUILD": "released"}
    for target in (target for each in found for target in each["targets"]):
        if target["kind"] == ["bin"]:
            environment[f"CARGO_BIN_EXE_{target['name']}"] = str(TARGET / "debug" / target["name"])
    everything = ["--workspace", "--features", "aeron"]
    if not is_run:
        cargo("check", *everything, "--all-targets", cwd=TREE, env=environment)
        return
    cargo("nextest", "run", *everything, "--locked", "--no-run")
    for place, ours in INSTALLED.items():
        if not (TREE / place).is_symlink():
            (TREE / place).symlink_to(ROOT / ours)
    kept = f"not ({' | '.join(LEFT_OUT)})"
    run = ["nextest", "run", *everything, "--no-fail-fast", "--filterset", kept, *arguments[1:]]
    cargo(*run, cwd=TREE, env=environment)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except subprocess.CalledProcessError as failed:
        sys.exit(f"failed: {' '.join(map(str, failed.cmd))}")
