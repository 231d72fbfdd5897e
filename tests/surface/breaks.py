"""Finds the changes of a list that break a user's program."""

import re
from dataclasses import dataclass, field

from items import IMPLIED


@dataclass
class Contract:
    """What an item, command, route or table promises."""

    # What a program may use. None may go.
    offers: set[str] = field(default_factory=set)
    # What a program must supply or handle. None may come.
    demands: set[str] = field(default_factory=set)


def traits(line: str) -> set[str]:
    """The traits of an `impl` line, with those that they imply."""
    found, depth = [""], 0
    for token in re.split(r"(->|, |[<>(){}\[\]])", line):
        depth += (token in [*"<({["]) - (token in [*">)}]"])
        if token == ", " and depth == 0:
            found.append("")
        else:
            found[-1] += token
    # The loop also visits what it appends.
    for trait in found:
        found += IMPLIED.get(trait, [])
    return set(found)


def of_items(text: str) -> dict[str, Contract]:
    contracts: dict[str, Contract] = {}
    for block in re.findall(r"^\S.*(?:\n  .*)*", text, re.MULTILINE):
        head, *members = block.split("\n  ")
        path, kind = head.split(" ", 1)
        contract = contracts.setdefault(path, Contract())
        # Users can build or match all of such a type.
        is_closed = kind.startswith(("struct", "enum")) and "non_exhaustive" not in kind
        is_closed &= ".." not in members
        contract.offers.update(["its literals and exhaustive patterns"] * is_closed)
        for member in {kind, *members} - {".."}:
            if member.startswith("impl "):
                for trait in traits(member.removeprefix("impl ")):
                    (contract.demands if trait[0] == "!" else contract.offers).add(f"impl {trait}")
                continue
            offer = member.removesuffix(" required")
            contract.offers |= {offer, offer.replace("const fn", "fn")}
            is_part = member != kind and not re.match(r"\w+ (fn|const|async|unsafe|type)\b", member)
            if offer != member or (is_closed and is_part):
                contract.demands.add(member)
    return contracts


def of_names(text: str) -> dict[str, Contract]:
    contracts: dict[str, Contract] = {}
    for line in text.splitlines():
        owner, _, words = line.partition(":")
        contract = contracts.setdefault(owner, Contract())
        for word in words.split():
            name, sign, values = word.partition("=")
            if name.startswith("<") or (owner.endswith("()") and not sign):
                contract.demands.add(name)
            # An argument may become optional, and an option may get a short form.
            for each in re.sub(r"[<>\[\]]", "", name).split("/"):
                contract.offers |= {each, *(each + sign + value for value in values.split("|"))}
    return contracts


def of_targets(text: str) -> dict[str, Contract]:
    return {target: Contract() for target in text.splitlines()}


def between(name: str, old: str, new: str) -> list[str]:
    """The breaks from the old text of the list `name` to its new one."""
    read = {"items.txt": of_items, "targets.txt": of_targets}.get(name, of_names)
    contracts, found = read(new), []
    for owner, was in read(old).items():
        if now := contracts.get(owner):
            found += [f"{owner} loses {each}" for each in sorted(was.offers - now.offers)]
            found += [f"{owner} gains {each}" for each in sorted(now.demands - was.demands)]
        else:
            found.append(f"{owner} is removed")
    return [f"{name}: {each}" for each in found]
