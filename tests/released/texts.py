"""Finds the tests of a release whose text is known already, from this tree or a later release."""

import re
from collections.abc import Iterable

# As rustfmt leaves a test: its last brace has the indentation of its attribute.
TEST = re.compile(r"^( *)#\[(?:tokio::)?test\b.*?\bfn (\w+)(.*?)^\1\}", re.MULTILINE | re.DOTALL)
LAYOUT = re.compile(r"^\s*(//.*)?", re.MULTILINE)

Test = tuple[str, str]


def tests_of(sources: Iterable[str]) -> set[Test]:
    """The name and the body of each test, without indentation and comment lines."""
    found = (test for source in sources for test in TEST.findall(source))
    return {(name, LAYOUT.sub("", body).replace("\n", "")) for _, name, body in found}


def known_names(tests: set[Test], known: set[str]) -> set[str]:
    """The names that stand only for known bodies. A test that a macro writes is not among them."""
    return {name for name, _ in tests} - {name for name, body in tests if body not in known}
