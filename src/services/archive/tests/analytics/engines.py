"""DuckDB and ClickHouse with the views, set up by the statements of the manual's page."""

import json
import os
import re
from pathlib import Path

import chdb.session
import duckdb
from bucket import NAME, Bucket
from fsspec.implementations.arrow import ArrowFSWrapper
from market import ROOT
from pyarrow.fs import S3FileSystem

VIEWS = ROOT / "src/services/archive/views"
PAGE = (ROOT / "docs/operating/analytics.md").read_text()
DUCKDB, CLICKHOUSE, CLICKHOUSE_S3, EXAMPLES = re.findall("```sql\n(.*?)```", PAGE, re.DOTALL)

Row = dict[str, str]


def use_only_the_mock() -> None:
    """Keeps S3 clients away from proxies, the user's credentials and instance metadata."""
    for name in list(os.environ):
        if name.startswith("AWS_") or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true",
        AWS_REGION="us-east-1",
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    )


class S3(ArrowFSWrapper):
    """Arrow's client in place of httpfs, which DuckDB's wheel lacks and would download."""

    protocol = "s3"
    root_marker = ""


class DuckDB:
    BALANCES, NANOSECONDS = "archive('balances')", "epoch_ns(time)"

    def __init__(self, archive: Path | Bucket) -> None:
        offline = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
        self.connection, root = duckdb.connect(config=offline), str(archive)
        if isinstance(archive, Bucket):
            keys = {"access_key": "KEY", "secret_key": "SECRET", "region": "us-east-1"}
            client = S3FileSystem(endpoint_override=archive.endpoint, **keys)
            self.connection.register_filesystem(S3(client))
            root = f"s3://{NAME}/archive"
        self.connection.execute(DUCKDB.replace("/srv/archive", root))
        self.connection.execute((VIEWS / "duckdb.sql").read_text())

    def rows(self, query: str) -> list[Row]:
        found = self.connection.sql(f"SELECT CAST(COLUMNS(*) AS TEXT) FROM ({query})")
        return [dict(zip(found.columns, row, strict=True)) for row in found.fetchall()]


class ClickHouse:
    BALANCES, NANOSECONDS = "archive(name = 'balances')", "toUnixTimestamp64Nano(time)"

    def __init__(self, archive: Path | Bucket) -> None:
        if isinstance(archive, Bucket):
            files = CLICKHOUSE_S3.replace("https://HOST/BUCKET", f"{archive.endpoint}/{NAME}")
            assert archive.endpoint in files, files
        else:
            files = CLICKHOUSE.replace("/srv/archive", str(archive))
        # The sessions of a process share their databases.
        self.session, database = chdb.session.Session(), type(archive).__name__
        self.session.query(f"CREATE DATABASE {database}; USE {database}; {files}")
        self.session.query((VIEWS / "clickhouse.sql").read_text())

    def rows(self, query: str) -> list[Row]:
        lines = self.session.query(query, "JSONStringsEachRow").bytes().splitlines()
        return [json.loads(line) for line in lines]
