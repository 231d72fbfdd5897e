"""Lists routes, configuration keys and the Python package as `owner: name name`, without a build."""

import ast
import json
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
SERVICES = ROOT / "src/services"
# The tables that the reference does not list key by key, and the structs that read them.
STRUCTS = {
    "host.toml": ("src/config/venue/host.rs", "Host"),
    "keys.toml": ("src/services/api/src/auth/keys.rs", "File"),
    "keys.toml [[key]]": ("src/services/api/src/auth/keys.rs", "Entry"),
    "profile.toml": ("src/services/hw/src/profile.rs", "Profile"),
    "sessions.toml": ("src/services/fix/src/settings.rs", "File"),
    "sessions.toml [[session]]": ("src/services/fix/src/settings.rs", "Entry"),
    "staff.toml": ("src/services/desk/src/venue/staff_file.rs", "File"),
    "staff.toml [[person]]": ("src/services/desk/src/staff.rs", "Person"),
}


def listed(names: dict[str, set[str]]) -> list[str]:
    return [" ".join([f"{owner}:", *sorted(names[owner])]) for owner in sorted(names)]


def json_keys(schema: Any) -> Iterator[str]:
    """The keys and enumerated values of a schema, without those of schemas that it refers to."""
    yield from (f"={value}" for value in schema.get("enum", []))
    for key, inner in schema.get("properties", {}).items():
        yield from (key, *(f"{key}.{each}" for each in json_keys(inner)))
    for inner in (each for key in ("allOf", "anyOf", "oneOf") for each in schema.get(key, [])):
        yield from json_keys(inner)


def routes() -> list[str]:
    """The routes in the sources. The API's have what its document says, which a test keeps true."""
    found: dict[str, set[str]] = {}
    for service in "api", "desk", "top":
        for file in (SERVICES / service / "src").rglob("*.rs"):
            text = file.read_text()
            for path, calls in re.findall(r'\.route\(\s*"(.*?)",((?:[^()]|\([^()]*\))*)', text):
                for method in re.findall(r"\b(get|head|post|put|patch|delete)\(", calls):
                    found[f"{service} {path} {method.upper()}"] = set()
            if service == "top":
                found |= {f"metrics {it} GET": set() for it in re.findall(r'"(/\w+)" =>', text)}
    document = json.loads((SERVICES / "api/openapi.json").read_text())
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            # A route that only the document has is gone.
            parameters = found.get(f"api {path} {method.upper()}", set())
            parameters.update(it["name"] for it in operation.get("parameters", []))
    for name, schema in document["components"]["schemas"].items():
        found[f"api JSON {name}"] = set(json_keys(schema))
    return listed(found)


def keys() -> list[str]:
    """The keys in the reference, which tests/documents.rs compares with the parsers."""
    found: dict[str, set[str]] = defaultdict(set)
    file = table = ""
    for line in (ROOT / "docs/reference/configuration.md").read_text().splitlines():
        if line.startswith("## "):
            file = table = "".join(line.split("`")[1:2])
        elif file and line.startswith("### "):
            table = f"{file} {line.split('`')[1]}"
        elif file and line.startswith("| `"):
            found[table].update(line.split("|")[1].split("`")[1::2])
    for table, (source, struct) in STRUCTS.items():
        body = (ROOT / source).read_text().partition(f"struct {struct} {{")[2].partition("\n}")[0]
        body = re.sub(r"#\[serde\(skip\)]\n.*|//.*", "", body)
        found[table].update(re.findall(r"(\w+): ", body), re.findall(r'alias = "(\w+)"', body))
    return listed(found)


def parameters(of: ast.arguments) -> Iterator[str]:
    """A positional parameter has its place before it, an optional one `=` after it."""
    positional = [it.arg for it in of.posonlyargs + of.args if it.arg != "self"]
    for place, name in enumerate(positional, 1):
        yield f"{place}.{name}" + "=" * (place > len(positional) - len(of.defaults))
    yield from (it.arg + "=" * bool(default) for it, default in zip(of.kwonlyargs, of.kw_defaults))
    yield from (sign for sign, it in (("*=", of.vararg), ("**=", of.kwarg)) if it)


def definitions(owner: str, scope: ast.Module | ast.ClassDef, found: dict[str, set[str]]) -> None:
    """Adds the public names of a module or class, and those within them."""
    names: list[str] = []
    properties: list[str] = []
    for node in scope.body:
        match node:
            case ast.ClassDef(name=name) if not name.startswith("_"):
                definitions(f"{owner}.{name}", node, found)
            case ast.FunctionDef(name=name) if not name.startswith("_") or name.endswith("__"):
                if "property" in map(ast.unparse, node.decorator_list):
                    properties.append(name)
                else:
                    found[f"{owner}.{name}()"] = set(parameters(node.args))
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                names += ast.literal_eval(node.value)
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                names.append(name)
    if isinstance(scope, ast.ClassDef):
        bases = [ast.unparse(base).partition("[")[0] for base in scope.bases]
        if "NamedTuple" in bases:
            names = [f"{place}.{name}" for place, name in enumerate(names, 1)]
        names += [f"({base})" for base in bases]
        for node in ast.walk(scope):
            match node:
                case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                    names.append(node.attr)
    found[owner] = {name for name in names + properties if not name.startswith("_")}


def python() -> list[str]:
    """The public modules, and what the package exports from the private ones."""
    found: dict[str, set[str]] = {}
    private: list[ast.stmt] = []
    for file in (ROOT / "src/client/python/rialto").glob("*.py"):
        module = ast.parse(file.read_text())
        if re.match("_[a-z]", file.stem):
            private += module.body
        else:
            definitions(f"rialto.{file.stem}".removesuffix(".__init__"), module, found)
    for node in private:
        if isinstance(node, ast.ClassDef) and node.name in found["rialto"]:
            definitions(f"rialto.{node.name}", node, found)
    return listed(found)
