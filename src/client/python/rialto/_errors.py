"""The package's exceptions."""

CLOSED = "the venue is closed: this or another thread has called close(); connect again"


class RialtoError(Exception):
    """The venue cannot be reached, or refuses a request."""


class RestError(RialtoError):
    """An error response of the REST API, with its HTTP status and the API's code."""

    def __init__(self, status: int, code: str, message: str) -> None:
        super().__init__(f"{status} {code}: {message}")
        self.status, self.code = status, code
