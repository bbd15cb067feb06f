"""The exceptions of the package."""


class Error(Exception):
    """The base of all exceptions. `code` is the STARLING_E* code, or 0 if the package itself raised the error."""

    code = 0


class LibraryError(Error):
    """libstarling is missing or has an incompatible version."""


class ClosedError(Error):
    """The node or the subscription was closed."""


class InvalidError(Error, ValueError):
    """An argument or an option is invalid."""

    code = -1


class BusyError(Error):
    """The request had no effect, because the node was under backpressure for all of `busy_timeout`."""

    code = -3


class TooLargeError(Error, ValueError):
    """A name, payload or set of tags exceeds its size limit."""

    code = -4


class UnsupportedError(Error):
    """An option is unknown, or the node's protocol or enabled features exclude the request."""

    code = -5


class SystemCallError(Error):
    """A system call failed, for example because the port is in use."""

    code = -6


class ForkError(Error):
    """The node belongs to the parent of this process."""

    code = -10


class NotFoundError(Error, LookupError):
    """The member does not exist."""

    code = -12


class NotReadyError(Error):
    """The KV replica has not yet received the cluster's entries."""

    code = -13


class TimedOutError(Error, TimeoutError):
    """The deadline has passed. The request may still take effect."""

    code = -14


class FailedError(Error):
    """The request failed for the reason in the message."""

    code = -15


class StoppedError(Error):
    """The node has left the cluster or has lost its name."""

    code = -16


_BY_CODE = {each.code: each for each in Error.__subclasses__()}


def from_code(code: int, message: str) -> Error:
    """Returns the exception for a negative return code."""
    error = _BY_CODE.get(code, Error)(message)
    error.code = code
    return error
