"""Owns a managed node, and routes its single event queue to the callers that wait.

The package has no thread. A caller that waits reads the library's queue until its own result arrives. While no caller
waits, events stay in the library, whose backpressure slows their senders.
"""
import contextlib
import ctypes
import os
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence

from . import _decode as decode
from . import _native as native
from ._backlog import EventBacklog
from .errors import ClosedError, ForkError, InvalidError

Option = str | int | bool | Sequence[str] | Mapping[str, str] | None
# The events that a caller reads before it lets other threads or tasks run.
_BATCH = 256


def _values(option: Option) -> list[str]:
    """Returns the value for each call of starling_config_set()."""
    if option is None:
        return []
    if isinstance(option, str):
        return [option]
    if isinstance(option, Mapping):
        if any("=" in key for key in option):
            raise InvalidError("tag key contains '='")
        return [f"{key}={value}" for key, value in option.items()]
    return list(option) if isinstance(option, Sequence) else [str(option).lower()]


def _start(options: Mapping[str, Option], kv: bool, ordering: bool, state: bytes | None, meta: bytes | None) -> ctypes.c_void_p:
    node, config = ctypes.c_void_p(), native.library().starling_config_new()
    try:
        for key, option in options.items():
            for value in _values(option):
                native.call("config_set", config, key, value)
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
        self.wakers: set[Callable[[], None]] = set()
        self._node: ctypes.c_void_p | None = node
        self._process = os.getpid()
        self._in_use = False
        self._deferred_stop_ms: int | None = None

    @contextlib.contextmanager
    def use(self) -> Iterator[ctypes.c_void_p]:
        # Checked before locking: in a child process, the lock's owner may not exist.
        if os.getpid() != self._process:
            raise ForkError("node belongs to the parent process; start a node after the fork")
        with self.lock:
            if self._in_use:
                raise RuntimeError("reentrant call: a signal handler may only close the node")
            try:
                self._in_use = True
                if self._node is None:
                    raise ClosedError("node is closed")
                yield self._node
            finally:
                self._in_use = False
                if self._deferred_stop_ms is not None:
                    self.stop(self._deferred_stop_ms)

    def wake(self) -> None:
        for wake in list(self.wakers):
            wake()

    def stop(self, leave_ms: int) -> bool:
        if os.getpid() != self._process:
            return False
        with self.lock:
            if self._in_use:  # a signal handler has interrupted use() on this thread
                self._deferred_stop_ms = leave_ms
                return False
            node, self._node = self._node, None
            self.wake()
        return node is not None and native.library().starling_stop(node, leave_ms) == 0 and leave_ms > 0


class Handle:
    """A running node. Access `backlog` and `receivers` only within use(), which locks the node or raises ClosedError."""

    def __init__(self, options: Mapping[str, Option], *, kv: bool, ordering: bool, state: bytes | None,
                 meta: bytes | None, backlog_bytes: int) -> None:
        if backlog_bytes <= 0:
            raise InvalidError("backlog_bytes must be positive")
        self.memberlist = options.get("protocol") == "memberlist"
        self.backlog_bytes = backlog_bytes
        self.backlog = EventBacklog(backlog_bytes)
        self.receivers: dict[int, Callable[[native.Event], None]] = {}  # by request id, until the completion
        self._owner = _Owner(_start(options, kv, ordering, state, meta))
        self.use, self.wake, self.stop = self._owner.use, self._owner.wake, self._owner.stop
        weakref.finalize(self, self._owner.stop, 0)

    def call(self, name: str, *arguments: object) -> int:
        with self.use() as node:
            return native.call(name, node, *arguments)

    def submit(self, receiver: Callable[[native.Event], None], name: str, *arguments: object) -> None:
        """Makes a request, and passes its events to `receiver` as they are read."""
        with self.use() as node:
            self.receivers[native.call(name, node, *arguments)] = receiver

    def descriptor(self) -> int:
        """Returns a duplicate of the event descriptor, which stays valid if another thread closes the node."""
        with self.use() as node:
            return os.dup(native.call("event_fd", node))

    @contextlib.contextmanager
    def watch(self, wake: Callable[[], None]) -> Iterator[None]:
        """Calls `wake`, on any thread, whenever events were routed or the node was closed."""
        try:
            with self._owner.lock:
                self._owner.wakers.add(wake)
            yield
        finally:
            with self._owner.lock:
                self._owner.wakers.discard(wake)

    def read_until(self, ready: Callable[[], bool]) -> bool:
        """Routes pending events until `ready`, which runs within use(), returns True. Returns its result. Does not block."""
        raw = native.Event(size=ctypes.sizeof(native.Event))
        with self.use() as node:
            count = 0
            while not (done := ready()) and count < _BATCH and native.call("next_event", node, raw, 0):
                if count == 0:
                    self.wake()
                count += 1
                self._route(raw)
            return done

    def _route(self, raw: native.Event) -> None:
        if (receiver := self.receivers.get(raw.request_id)) is not None:
            if raw.kind == native.Kind.COMPLETE:
                del self.receivers[raw.request_id]
            receiver(raw)
        elif (event := decode.event(raw, self.memberlist)) is not None:
            self.backlog.push(event, decode.size(raw))
