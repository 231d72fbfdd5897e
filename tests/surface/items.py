#!/usr/bin/env python3
"""Lists the public items of libraries by their public paths, from rustdoc's JSON.

A type that signatures name but no library exports has the path `_::Name`.

`cargo doc` would compile dependencies again. So `cargo test --doc` runs this file in place of
rustdoc, which reveals the arguments with which rustdoc finds the build of the tests.
"""

import gc
import itertools
import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any
# The kind of an item and the path of its definition, which are the same in every crate's JSON.
Key = tuple[str, ...]
# Internal to the compiler or to a derive macro.
UNLISTED_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin", "HasTag"}
# Traits that go without saying beside another.
IMPLIED = {
    "Copy": ["Clone"],
    "Eq": ["PartialEq"],
    "Ord": ["Eq", "PartialOrd"],
    "FromBytes": ["FromZeros", "TryFromBytes"],
}


def document(call: Json, folder: Path) -> Json:
    words = call["arguments"]
    kept = [word for word in words if word.endswith("lib.rs") or word.startswith("--edition=")]
    for option, value in itertools.pairwise(words):
        if option in ("--crate-name", "--cfg", "--extern", "-L"):
            kept += [option, value]
    name = kept[kept.index("--crate-name") + 1]
    library = next(Path(word.split("=", 1)[1]) for word in kept if word.startswith(f"{name}="))
    output = folder / f"{name}.json"
    if not output.exists() or output.stat().st_mtime < library.stat().st_mtime:
        flags = "-Zunstable-options --output-format=json --document-hidden-items --cap-lints=allow"
        command = ["rustdoc", *kept, *flags.split(), "--out-dir", folder]
        environment = os.environ | call["environment"] | {"RUSTC_BOOTSTRAP": "1"}
        subprocess.run(command, cwd=call["folder"], env=environment, check=True)
    return json.loads(output.read_text())


def variant(value: Json) -> tuple[str, Json]:
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def around(before: str, parts: Iterable[str], after: str = "", between: str = ", ") -> str:
    text = between.join(parts)
    return text and before + text + after


def is_shown(item: Json) -> bool:
    return {"other": "#[doc(hidden)]"} not in item["attrs"]


def shown(crate: Json, ids: Iterable[int | None]) -> list[Json]:
    return [item for each in ids if (item := crate["index"].get(str(each))) and is_shown(item)]


def key_of(crate: Json, number: int | str) -> Key:
    found = crate["paths"].get(str(number))
    return (found["kind"], *found["path"]) if found else ()


def mentioned(crate: Json, value: Json) -> Iterator[Key]:
    """The types and traits in a part of the JSON."""
    if isinstance(value, dict):
        if "path" in value:
            yield key_of(crate, value["id"])
        value = list(value.values())
    for part in value if isinstance(value, list) else []:
        yield from mentioned(crate, part)


class Surface:
    """The items of all crates, and the paths under which users reach them."""

    def __init__(self, crates: list[Json], libraries: list[str]) -> None:
        self.items: dict[Key, tuple[Json, Json]] = {}
        self.impls: list[tuple[Json, Json]] = []
        self.paths: dict[Key, list[str]] = defaultdict(list)
        self.ours = {key_of(crate, crate["root"])[1] for crate in crates}
        for crate in crates:
            for number, item in crate["index"].items():
                if impl := item["inner"].get("impl"):
                    if is_shown(item) and not impl["blanket_impl"]:
                        self.impls.append((crate, impl))
                elif item["crate_id"] == 0 and (key := key_of(crate, number)):
                    self.items[key] = crate, item
        for library in libraries:
            self.export(("module", library), library)
        for paths in self.paths.values():
            paths.sort(key=lambda path: (not path.startswith("rialto::"), path.count(":"), path))

    def children(self, crate: Json, module: Json) -> dict[tuple[str, str], Key]:
        named, globbed = {}, {}
        for item in shown(crate, module["inner"]["module"]["items"]):
            target = item["inner"].get("use", item)
            child = key_of(crate, target["id"])
            if target.get("is_glob"):
                # A private module has no key.
                source = self.items.get(child) or (crate, crate["index"][str(target["id"])])
                globbed |= self.children(*source)
            elif item["visibility"] == "public":
                named[target["name"], child[0]] = child
        return globbed | named

    def export(self, key: Key, path: str) -> None:
        # A module may be hidden in its own crate and public where it is re-exported.
        if key[0] != "module" and key[1] in self.ours and not is_shown(self.items[key][1]):
            return
        self.paths[key].append(path)
        if key[0] == "module" and key[1] in self.ours:
            for (name, _), child in self.children(*self.items[key]).items():
                self.export(child, f"{path}::{name}")

    def blocks(self) -> Iterator[list[str]]:
        """The lines of each item. An impl belongs to the first of our types that it names."""
        impls = defaultdict(list)
        for crate, impl in self.impls:
            keys = list(mentioned(crate, [impl["for"], impl["trait"]]))
            ours = [key for key in keys if key and key[1] in self.ours]
            if ours and all(keys) and all(key in self.paths for key in ours[1:]):
                impls[ours[0]].append((crate, impl))
        for key, (path, *aliases) in self.paths.items():
            yield from ([f"{alias} = {path}"] for alias in aliases)
            if key not in self.items:
                yield [f"{path} = {key[1]}::{key[-1]}"]
        done: set[Key] = set()
        while pending := (self.paths.keys() & self.items.keys()) - done:
            done |= pending
            for key in pending:
                crate, item = self.items[key]
                path = self.paths[key][0]
                head, *members = Printer(self, crate, path).item(item)
                traits, methods = [], []
                for crate, impl in impls[key]:
                    found = Printer(self, crate, path).impl(impl, key)
                    (traits if impl["trait"] else methods).extend(found)
                implied = {each for trait in traits for each in IMPLIED.get(trait, [])}
                members += [around("impl ", sorted({*traits} - implied)), *sorted(methods)]
                yield [path + head, *(f"  {member}" for member in members if member)]


@dataclass
class Printer:
    """Writes the JSON of `crate` as Rust, with paths relative to the module of `owner`."""

    surface: Surface
    crate: Json
    owner: str

    def name(self, path: Json) -> str:
        key = key_of(self.crate, path["id"])
        if not key:
            return "_::" + path["path"].split("::")[-1]
        if key[1] in ("std", "core", "alloc", "serde_core", "zerocopy"):
            return f"{key[2]}::{key[-1]}" if key[2] in ("io", "fmt") else key[-1]
        if key[1] not in self.surface.ours:
            return f"{key[1]}::{key[-1]}"
        if key not in self.surface.items or not is_shown(self.surface.items[key][1]):
            return f"_::{key[-1]}"
        public = self.surface.paths.setdefault(key, [f"_::{key[-1]}"])[0]
        return public.removeprefix(self.owner.rpartition(":")[0] + ":").removeprefix("rialto::")

    def path(self, path: Json) -> str:
        return self.name(path) + self.text(path["args"])

    def each(self, values: list[Json], between: str = ", ") -> str:
        return between.join(map(self.text, values))

    def call(self, inputs: Iterable[str], output: Json) -> str:
        return f"({', '.join(inputs)})" + around(" -> ", [self.text(output)])

    def text(self, value: Json) -> str:
        """A type, a bound or generic arguments."""
        if value is None:
            return ""
        kind, it = variant(value)
        match kind:
            case "generic" | "primitive" | "lifetime" | "outlives" | "param":
                return it
            case "type":
                return self.text(it)
            case "const":
                return it["expr"]
            case "resolved_path":
                return self.path(it)
            case "tuple":
                return f"({self.each(it)})"
            case "slice":
                return f"[{self.text(it)}]"
            case "array":
                return f"[{self.text(it['type'])}; {it['len']}]"
            case "borrowed_ref" | "raw_pointer":
                sign = "*" if kind == "raw_pointer" else "&"
                lifetime = around("", [it.get("lifetime") or ""], " ")
                return sign + lifetime + "mut " * it["is_mutable"] + self.text(it["type"])
            case "impl_trait":
                return "impl " + self.each(it, " + ")
            case "dyn_trait":
                bounds = [*(self.path(each["trait"]) for each in it["traits"]), it["lifetime"]]
                return "dyn " + " + ".join(filter(None, bounds))
            case "qualified_path":
                return f"{self.text(it['self_type'])}::{it['name']}{self.text(it['args'])}"
            case "function_pointer" | "function":
                header = [
                    word for word in ("const", "async", "unsafe") if it["header"][f"is_{word}"]
                ]
                inputs = [
                    self.text(of).replace("Self", "self") if name == "self" else self.text(of)
                    for name, of in it["sig"]["inputs"]
                ]
                call = self.call(inputs, it["sig"]["output"])
                return " ".join([*header, "fn"]) + self.generics(it) + call
            case "parenthesized":
                return self.call(map(self.text, it["inputs"]), it["output"])
            case "angle_bracketed":
                bound = [each["name"] + self.text(each["binding"]) for each in it["constraints"]]
                return around("<", [*map(self.text, it["args"]), *bound], ">")
            case "equality":
                return " = " + self.text(it)
            case "constraint":
                return ": " + self.each(it, " + ")
            case "trait_bound":
                return "?" * (it["modifier"] == "maybe") + self.path(it["trait"])
            case "use":
                return f"use<{self.each(it)}>"
            case "bound_predicate":
                return "where " + self.text(it["type"]) + self.bounds(it)
        raise NotImplementedError(f"{self.owner}: {value}")

    def bounds(self, of: Json) -> str:
        bounds = [*map(self.text, of.get("bounds", [])), *of.get("outlives", [])]
        return around(": ", bounds, between=" + ")

    def generics(self, of: Json) -> str:
        generics, parts = of.get("generics", {}), []
        for parameter in generics.get("params", []):
            kind, it = variant(parameter["kind"])
            if not it.get("is_synthetic"):
                bounds = ": " + self.text(it["type"]) if kind == "const" else self.bounds(it)
                default = self.text(it["default"]) if kind == "type" else it.get("default")
                parts.append(parameter["name"] + bounds + around(" = ", [default or ""]))
        return around("<", [*parts, *map(self.text, generics.get("where_predicates", []))], ">")

    def members(self, ids: list[int]) -> list[str]:
        return [item["name"] + self.item(item)[0] for item in shown(self.crate, ids)]

    def fields(self, of: Json) -> list[str]:
        """The fields or variants; `..` stands for those that are private or hidden."""
        body = variant(of["kind"])[1] or [] if "kind" in of else of
        if isinstance(body, dict):
            is_stripped = body.get("has_stripped_fields") or body.get("has_stripped_variants")
            body = body.get("fields", body.get("variants")) + [None] * bool(is_stripped)
        members = self.members(body)
        return members + [".."] * (len(members) < len(body))

    def item(self, item: Json) -> list[str]:
        """What follows the item's name, and then its members."""
        kind, it = variant(item["inner"])
        mark = " non_exhaustive" * ("non_exhaustive" in item["attrs"])
        match kind:
            case "module" | "macro":
                return [f" {kind}"]
            case "struct" | "enum" | "union":
                return [f" {kind}{self.generics(it)}{mark}", *self.fields(it)]
            case "struct_field":
                return [": " + self.text(it)]
            case "variant":
                value = f" = {it['discriminant']['value']}" if it["discriminant"] else ""
                return [around(" { ", self.fields(it), " }") + value + mark]
            case "function":
                return [" " + self.text(item["inner"]) + " required" * (not it["has_body"])]
            case "trait":
                head = " unsafe" * it["is_unsafe"] + " dyn" * it["is_dyn_compatible"] + " trait"
                members = sorted(self.members(it["items"]))
                return [head + self.generics(it) + self.bounds(it), *members]
            case "constant" | "assoc_const" | "static":
                word = "static" if kind == "static" else "const"
                return [f" {word} {self.text(it['type'])}" + " required" * (not it.get("value", 1))]
            case "type_alias" | "assoc_type":
                value = around(" = ", [self.text(it["type"])])
                return [f" type{self.generics(it)}{self.bounds(it)}{value}"]
        raise NotImplementedError(f"{self.owner}: {kind}")

    def impl(self, impl: Json, owner: Key) -> list[str]:
        """The members of an inherent impl, or the trait. Of auto traits, those that are absent."""
        own = impl["for"].get("resolved_path")
        is_plain = own and key_of(self.crate, own["id"]) == owner and not self.text(own["args"])
        target = "" if is_plain else f" for{self.generics(impl)} {self.text(impl['for'])}"
        if not impl["trait"]:
            return [member + target for member in self.members(impl["items"])]
        trait = self.path(impl["trait"])
        if trait in UNLISTED_TRAITS:
            return []
        if impl["is_synthetic"]:
            return [f"!{trait}"] * impl["is_negative"]
        if trait == "KnownLayout":
            return [trait]
        types = [it["id"] for it in shown(self.crate, impl["items"]) if "assoc_type" in it["inner"]]
        return [trait + around(" { ", self.members(types), " }") + target]


def lines(libraries: list[str], folder: Path) -> list[str]:
    """The list of these libraries. `folder` keeps rustdoc's output."""
    command = "cargo test --workspace --features aeron --locked --doc --quiet"
    calls = subprocess.check_output(
        command.split(), env=os.environ | {"RUSTDOC": __file__}
    ).splitlines()
    # No library names an item of the tests' harness.
    calls = [call for call in calls if b'"--crate-name", "rialto_site"' not in call]
    # The JSON has no cycles, and searching it for them takes longer than reading it.
    gc.disable()
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        crates = list(pool.map(lambda call: document(json.loads(call), folder), calls))
    return [line for block in sorted(Surface(crates, libraries).blocks()) for line in block]


if __name__ == "__main__":
    of_cargo = {k: v for k, v in os.environ.items() if k.startswith(("CARGO", "OUT_", "RIALTO"))}
    print(json.dumps({"arguments": sys.argv[1:], "folder": os.getcwd(), "environment": of_cargo}))
