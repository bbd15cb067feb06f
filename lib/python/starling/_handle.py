"""Owns a managed node, and routes its replies to the callers that wait.

The package has no thread. A caller that waits reads the library's replies until its own result arrives. Other events stay
in the library until the program takes them, so its backpressure and its checkpoints cover them.
"""
import contextlib
import ctypes
import io
import os
import select
import threading
import weakref
from collections.abc import Callable, Mapping, Sequence, Set

from . import _decode as decode
from . import _native as native
from .errors import ClosedError, ForkError, InvalidError
from .events import Event, Ready

Option = str | os.PathLike | int | bool | Sequence[str] | Mapping[str, str] | None
# The replies that a caller reads before it lets other threads or tasks run.
_BATCH = 256


def _values(option: Option) -> list[str]:
    """Returns the value for each call of starling_config_set()."""
    if option is None:
        return []
    if isinstance(option, (str, os.PathLike)):
        return [os.fspath(option)]
    if isinstance(option, bool):
        return [str(option).lower()]
    if isinstance(option, Mapping):
        if any("=" in key for key in option):
            raise InvalidError("tag key contains '='")
        return [f"{key}={value}" for key, value in option.items()]
    return list(option) if isinstance(option, (Sequence, Set)) else [str(option)]


def _start(
    options: Mapping[str, Option], kv: bool, ordering: bool, state: bytes | None, meta: bytes | None
) -> ctypes.c_void_p:
    node, config = ctypes.c_void_p(), native.library().starling_config_new()
    try:
        for key, option in options.items():
            for value in _values(option):
                native.call("config_set", config, key, value)
        native.call("config_separate_replies", config)
        native.call("config_enable_cells", config)
        if kv:
            native.call("config_enable_kv", config)
        if ordering:
            native.call("config_enable_ordering", config)
        if state is not None:
            native.call("config_restore", config, *native.sized(state))
        if meta is not None:
            native.call("config_set_meta", config, *native.sized(meta))
        native.call("start", config, ctypes.byref(node))
    finally:
        native.library().starling_config_free(config)
    return node


class _Owner:
    """Frees the node once, and only while no call uses it. Separate from Handle, so that a finalizer can refer to it."""

    def __init__(self, node: ctypes.c_void_p) -> None:
        self.lock = threading.RLock()
        self.wakers: set[Callable[[object], None]] = set()
        self._node: ctypes.c_void_p | None = node
        self._process = os.getpid()

    def use(self) -> contextlib.AbstractContextManager[bool]:
        """Returns the lock itself. A KeyboardInterrupt could skip the release in a wrapper that is written in Python."""
        # Checked before locking: in a child process, the lock's owner may not exist.
        if os.getpid() != self._process:
            raise ForkError("node belongs to the parent process; start a node after the fork")
        if self._interrupted():
            raise RuntimeError("reentrant call: a signal handler may only close the node")
        self.node()
        return self.lock

    def node(self) -> ctypes.c_void_p:
        """Returns the node, which stays valid while the caller holds the lock."""
        if (node := self._node) is None:
            raise ClosedError("node is closed")
        return node

    def _interrupted(self) -> bool:
        """Returns True in a signal handler that has interrupted use() on this thread."""
        return bool(self.lock._is_owned())  # type: ignore[attr-defined]

    def wake(self, subject: object = None) -> None:
        """Wakes the callers that wait for `subject`: a receiver or Ready. None wakes all callers."""
        for wake in list(self.wakers):
            wake(subject)

    def stop(self, leave_ms: int, raises: bool = False) -> bool:
        if os.getpid() != self._process:
            return False
        if self._interrupted():
            threading.Thread(target=self.stop, args=(leave_ms,), daemon=False).start()
            return False
        with self.lock:
            node, self._node = self._node, None
            self.wake()
        if node is not None and raises:
            return native.call("stop", node, leave_ms) == 0
        return node is not None and native.library().starling_stop(node, leave_ms) == 0 and leave_ms > 0


class Handle:
    """A running node. Access `receivers` only within use(), which locks the node or raises ClosedError."""

    def __init__(
        self,
        options: Mapping[str, Option],
        *,
        kv: bool,
        ordering: bool,
        state: bytes | None,
        meta: bytes | None,
        backlog_bytes: int,
    ) -> None:
        if backlog_bytes <= 0:
            raise InvalidError("backlog_bytes must be positive")
        self.memberlist = options.get("protocol") == "memberlist"
        self.backlog_bytes = backlog_bytes
        self.receivers: dict[int, Callable[[native.Event], None]] = {}  # by request id, until the completion
        self._owner = _Owner(_start(options, kv, ordering, state, meta))
        self.use, self.wake, self.stop = self._owner.use, self._owner.wake, self._owner.stop
        self.node = self._owner.node
        self.wakers = self._owner.wakers  # called by the reader of replies, or with None on any thread
        self.was_ready = False
        weakref.finalize(self, self._owner.stop, 0)
        self._events = select.poll()
        self._events.register(self.call("event_fd"), select.POLLIN)

    def call(self, name: str, *arguments: object) -> int:
        with self.use():
            node = self.node()
            return native.call(name, node, *arguments)

    def submit(self, receiver: Callable[[native.Event], None], name: str, *arguments: object) -> None:
        """Makes a request, and passes its events to `receiver` as they are read."""
        with self.use():
            node = self.node()
            self.receivers[native.call(name, node, *arguments)] = receiver

    def descriptor(self, subject: object = None) -> io.FileIO:
        """Returns a duplicate of the descriptor that signals `subject`. It stays valid if another thread closes the node."""
        with self.use():
            node = self.node()
            original = native.call("event_fd" if subject is Event else "reply_fd", node)
            # map() runs no bytecode between the two calls, so a KeyboardInterrupt cannot leak the descriptor.
            return next(map(io.FileIO, map(os.dup, [original])))

    def remove_waker(self, wake: Callable[[object], None]) -> None:
        """Removes `wake` from `wakers`, and waits for a call of it that is in progress."""
        with self._owner.lock:
            self.wakers.discard(wake)

    def read_until(self, ready: Callable[[], bool]) -> bool:
        """Routes pending replies until `ready`, which runs within use(), returns True. Returns its result. Does not block."""
        raw = native.Event(size=ctypes.sizeof(native.Event))
        with self.use():
            node = self.node()
            count = 0
            while not (done := ready()) and count < _BATCH and native.call("next_reply", node, raw):
                count += 1
                self._route(raw)
            return done

    def _route(self, raw: native.Event) -> None:
        if (receiver := self.receivers.get(raw.request_id)) is not None:
            self.wake(receiver)
            if raw.kind == native.Kind.COMPLETE:
                del self.receivers[raw.request_id]
            receiver(raw)
        elif raw.kind == native.Kind.READY:
            self.wake(Ready)
            self.was_ready = True

    def has_event(self) -> bool:
        """Returns True if an event is pending. Call it within use()."""
        return bool(self._events.poll(0))

    def take_event(self) -> Event | None:
        """Removes the oldest event from the library, which then counts it as delivered. Does not block."""
        raw = native.Event(size=ctypes.sizeof(native.Event))
        with self.use():
            return decode.event(raw, self.memberlist) if native.call("next_event", self.node(), raw, 0) else None
