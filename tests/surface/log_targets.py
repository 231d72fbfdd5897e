"""Lists the targets of log lines, by which operators filter with RUST_LOG."""

import re
import subprocess
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# A call of a logging macro, and its explicit target if it has one: a string or a constant.
CALL = re.compile(r"(?<![\w.])(?:tracing::)?(?:debug|info|warn|error)!\(\s*(?:target: ([^,]+),)?")
CONSTANT = re.compile(r'const (\w*TARGET): &str = "([^"]+)"')


def prefixes() -> list[tuple[str, str]]:
    """`PREFIXES` of runtime/log.rs: beginnings of module paths, and of their targets."""
    source = (ROOT / "src/runtime/log.rs").read_text()
    table = source.split("const PREFIXES")[1].split("];")[0]
    return re.findall(r'\(\s*"([\w:]+)",\s*"([\w:]+)",?\s*\)', table)


def module_of(file: Path) -> str:
    """What `module_path!()` gives in `file`."""
    package = next(folder for folder in file.parents if (folder / "Cargo.toml").exists())
    name = tomllib.loads((package / "Cargo.toml").read_text())["package"]["name"]
    parts = file.relative_to(package).with_suffix("").parts
    modules = [part for part in parts if part not in ("src", "lib", "main", "mod")]
    return "::".join([name.replace("-", "_"), *modules])


def target_of(module: str) -> str:
    """The target that the macros of `rialto_runtime::log` give the lines of `module`."""
    prefix, public = next(each for each in prefixes() if module.startswith(each[0]))
    return public + module.removeprefix(prefix)


def targets_in(file: Path) -> set[str]:
    """The targets of the lines that `file` logs."""
    source = file.read_text().split("#[cfg(test)]\nmod tests {")[0]
    source = re.sub(r"^\s*//.*", "", source, flags=re.MULTILINE)
    found = {target for _, target in CONSTANT.findall(source)}
    for explicit in CALL.findall(source):
        if explicit.startswith('"'):
            found.add(explicit.strip('"'))
        elif not explicit and re.search(r"(?<!::)\btracing::", source):
            found.add(module_of(file))
        elif not explicit:
            found.add(target_of(module_of(file)))
    return found


def lines() -> list[str]:
    """One line for each target."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "src/*.rs"]
    paths = subprocess.check_output(command, cwd=ROOT, text=True).split()
    files = [ROOT / path for path in paths if not re.search(r"/tests[/.]", path)]
    targets = {target for file in files if file.exists() for target in targets_in(file)}
    return sorted(targets)
