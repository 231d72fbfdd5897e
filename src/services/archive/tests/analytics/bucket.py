"""A mock of S3 on loopback that serves a directory: ListObjectsV2, HeadObject and GetObject."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

NAME = "rialto"


class Bucket(ThreadingHTTPServer):
    """A copy of the tables and manifests of an archive. Keys begin with its folder's name."""

    request_queue_size = 128

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        files = sorted([*folder.glob("*/*.parquet"), *folder.glob("*/manifest.json")])
        self.objects = {str(file.relative_to(folder.parent)): file.read_bytes() for file in files}
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        # The keys of the objects that were downloaded.
        self.read: set[str] = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def listing(self, prefix: str, delimiter: str) -> bytes:
        entries = set()
        for key, data in self.objects.items():
            if not key.startswith(prefix):
                continue
            if delimiter and (end := key.find(delimiter, len(prefix))) >= 0:
                entries.add(f"<CommonPrefixes><Prefix>{key[: end + 1]}</Prefix></CommonPrefixes>")
            else:
                entries.add(
                    f'<Contents><Key>{key}</Key><Size>{len(data)}</Size><ETag>"{hash(data)}"</ETag>'
                    "<LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>"
                )
        head = f"<IsTruncated>false</IsTruncated><KeyCount>{len(entries)}</KeyCount>"
        return f"<ListBucketResult>{head}{''.join(sorted(entries))}</ListBucketResult>".encode()


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Bucket

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        key = unquote(url.path).removeprefix(f"/{NAME}").lstrip("/")
        status, headers = 200, {"Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
        if not key:
            query = dict(parse_qsl(url.query))
            body = self.server.listing(query.get("prefix", ""), query.get("delimiter", ""))
        elif key not in self.server.objects:
            status, body = 404, b"<Error><Code>NoSuchKey</Code></Error>"
        else:
            body = self.server.objects[key]
            headers["ETag"] = f'"{hash(body)}"'
            if wanted := self.headers["Range"]:
                first, last = wanted.removeprefix("bytes=").split("-")
                end = min(int(last or len(body)) + 1, len(body))
                headers["Content-Range"] = f"bytes {first}-{end - 1}/{len(body)}"
                status, body = 206, body[int(first) : end]
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.server.read.add(key)
            self.wfile.write(body)

    do_HEAD = do_GET

    def log_message(self, format: str, *args: object) -> None:
        """Keeps requests out of the test's output."""
