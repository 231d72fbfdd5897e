"""Lists the commands of programs with their options and possible values, as --help shows them."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path


def names(text: str) -> Iterator[str]:
    """The options and arguments in a help text."""
    parts = re.split(
        r"^(?:  (?=-|[<\[][A-Z])| {6}(?=--))(\S+(?: --\S+)?)", text, flags=re.MULTILINE
    )
    for name, about in zip(parts[1::2], parts[2::2]):
        values = re.findall(
            r"^ {10}- ([^\s:]+)", about.partition("Possible values:")[2], re.MULTILINE
        )
        values += "".join(re.findall(r"\[possible values: (.*?)]", about)).replace(",", "").split()
        if not name.endswith("--help"):
            yield name.replace(", ", "/") + ("=" + "|".join(sorted(values)) if values else "")
        yield from (f"--{it}" for it in re.findall(r"\[alias(?:es)?:\s+-*([\w-]+)]", about))


def commands(program: Path, words: list[str], seen: dict[str, str]) -> Iterator[str]:
    text = subprocess.check_output([program, *words, "--help"], text=True)
    command = " ".join([program.name, *words])
    if seen.setdefault(text, command) != command:
        yield f"{command} = {seen[text]}"
        return
    text = re.split(r"^Examples?\b", text, flags=re.MULTILINE)[0]
    # Arguments keep their order.
    found = sorted(names(text), key=lambda name: name if name.startswith("-") else "")
    yield " ".join([f"{command}:", *found])
    if re.search(r"^Usage:.*(\n .*)*[<\[]COMMAND[>\]]", text, re.MULTILINE):
        for word in sorted(
            set(re.findall(r"^  ([a-z][a-z\d-]*)  ", text, re.MULTILINE)) - {"help"}
        ):
            yield from commands(program, [*words, word], seen)


def lines(programs: list[Path]) -> list[str]:
    """One line for each command. A command with the help of an earlier one only names that."""
    seen: dict[str, str] = {}
    return [line for program in programs for line in commands(program, [], seen)]
