"""Signed requests to the REST API: docs/connecting/api.md has its routes."""

import functools
import hmac
import json
import ssl
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from http.client import HTTPException
from typing import Any

from ._credentials import Credentials, Source
from ._errors import RestError, RialtoError


class Rest:
    """Returns decoded JSON, or else text. Prices and quantities are decimal strings.

    No request is repeated: after a `RialtoError`, send an order again with its `clientOrderId`.
    """

    def __init__(
        self, credentials: Source = None, *, timeout: float = 10, tls: ssl.SSLContext | None = None
    ) -> None:
        given = Credentials(credentials)
        self._url = given.text("rest", "url").rstrip("/").removesuffix("/v1")
        self._key, self._secret = given.text("rest", "key"), given.text("rest", "secret").encode()
        self._timeout, self._last, self._lock = timeout, 0, threading.Lock()
        self._open = functools.partial(urllib.request.urlopen, context=tls)
        # A proxy from the environment cannot reach a sandbox on this host.
        if self._url.startswith(("http://127.0.0.1:", "http://localhost:")):
            self._open = urllib.request.build_opener(urllib.request.ProxyHandler({})).open

    def get(self, path: str, **query: object) -> Any:
        return self.request("GET", path, query)

    def delete(self, path: str, **query: object) -> Any:
        return self.request("DELETE", path, query)

    def post(self, path: str, **body: object) -> Any:
        return self.request("POST", path, {}, body)

    def request(self, method: str, path: str, query: dict[str, object], body: object = None) -> Any:
        """`path` begins with /v1."""
        words = {
            key: str(it).lower() if isinstance(it, bool) else it
            for key, it in query.items()
            if it is not None
        }
        path += "?" + urllib.parse.urlencode(words) if words else ""
        data = json.dumps(body, default=str).encode() if body else b""
        # A signature is accepted once, so equal requests need different times.
        with self._lock:
            now = self._last = max(time.time_ns() // 1_000_000, self._last + 1)
        signature = hmac.digest(self._secret, f"{now}{method}{path}".encode() + data, "sha256")
        headers = {
            "X-API-KEY": self._key,
            "X-TIMESTAMP": str(now),
            "X-SIGNATURE": signature.hex(),
            "Content-Type": "application/json",
        }
        request = urllib.request.Request(self._url + path, data or None, headers, method=method)
        try:
            with self._open(request, timeout=self._timeout) as answer:
                is_json = answer.headers.get_content_subtype() == "json"
                return json.load(answer) if is_json else answer.read().decode()
        except urllib.error.HTTPError as refusal:
            with refusal:
                is_json = refusal.headers.get_content_subtype().endswith("json")
                problem = json.load(refusal) if is_json else {}
            raise RestError(
                refusal.code, problem.get("code", ""), problem.get("message", refusal.reason)
            ) from None
        except (OSError, HTTPException) as why:
            raise RialtoError(f"no answer to {method} {self._url}{path}: {why}") from None
