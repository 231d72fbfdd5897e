"""Signs the requests that schemathesis makes, as docs/connecting/signatures.md says. The environment has KEY and SECRET."""

import hashlib
import hmac
import os
import time

import schemathesis
from requests.auth import AuthBase


class Signature(AuthBase):
    def __call__(self, request):
        body = request.body or b""
        if isinstance(body, str):
            body = body.encode()
        # Equal requests with one timestamp have one signature, which counts once.
        time.sleep(0.001)
        now = str(time.time_ns() // 1_000_000)
        signed = (now + request.method + request.path_url).encode() + body
        signature = hmac.new(os.environ["SECRET"].encode(), signed, hashlib.sha256).hexdigest()
        request.headers.update({"X-API-KEY": os.environ["KEY"], "X-TIMESTAMP": now, "X-SIGNATURE": signature})
        return request


schemathesis.auth.set_from_requests(Signature())
