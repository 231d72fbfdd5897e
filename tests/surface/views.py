"""Prints the SQL views as `owner: 1.column 2.column`. It needs the Python that set-up installs.

It asks SQLite and DuckDB. Tests of the reporter and the archive compare the views of PostgreSQL and
ClickHouse with the same lines.
"""

import sqlite3
from typing import Any

import duckdb
from names import ROOT, SERVICES


def print_views(service: str, database: Any) -> None:
    views = database.execute("SELECT name FROM sqlite_master WHERE type = 'view'").fetchall()
    for (view,) in sorted(views):
        columns = database.execute(f"SELECT * FROM {view} LIMIT 0").description
        print(f"{service} {view}:", *(f"{place}.{it[0]}" for place, it in enumerate(columns, 1)))


def main() -> None:
    archive = duckdb.connect(config={"autoinstall_known_extensions": False})
    archive.execute(f"CREATE MACRO archive_root() AS '{ROOT}/tests/released/format-5/archive'")
    archive.execute((SERVICES / "archive/views/duckdb.sql").read_text())
    print_views("archive", archive)

    reporter, schema = sqlite3.connect(":memory:"), ROOT / "src/services/shared/reports/schema"
    versions = sorted(schema.glob("[0-9]*.sql"), key=lambda file: int(file.stem))
    for file in *versions, schema / "views.sql":
        reporter.executescript(file.read_text())
    print_views("reporter", reporter)


if __name__ == "__main__":
    main()
