#!/usr/bin/env -S python3 -B
"""Compares the public items and the options of this tree with their lists in this folder.

With --write it rewrites the lists instead. It reads the build of the tests, which must be current.
"""

import difflib
import json
import subprocess
import sys
from pathlib import Path

import items
import options

HERE = Path(__file__).resolve().parent
ADVICE = """The public surface differs from its lists. What a release has must stay, and
nothing becomes public unless a user needs it. If the change is right, run `make surface`."""


def main() -> None:
    command = ["cargo", "metadata", "--no-deps", "--format-version=1"]
    workspace = json.loads(subprocess.check_output(command, cwd=HERE))
    targets = [target for package in workspace["packages"] for target in package["targets"]]
    services = HERE.parents[1] / "src/services"
    libraries = [
        target["name"]
        for target in targets
        if target["kind"] == ["lib"] and services in Path(target["src_path"]).parents
    ]
    built = Path(workspace["target_directory"])
    programs = [built / "debug" / each["name"] for each in targets if each["kind"] == ["bin"]]
    lists = {
        "items.txt": items.lines(["rialto", *sorted(libraries)], built / "surface"),
        "options.txt": options.lines(sorted(programs)),
    }
    differences: list[str] = []
    for name, lines in lists.items():
        if sys.argv[1:] == ["--write"]:
            (HERE / name).write_text("\n".join(lines) + "\n")
        listed = (HERE / name).read_text().splitlines()
        differences += difflib.unified_diff(listed, lines, name, "this tree", lineterm="")
    if differences:
        sys.exit("\n".join([*differences, ADVICE]))


if __name__ == "__main__":
    main()
