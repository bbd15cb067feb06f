"""Owns a managed node, and routes its single event queue to the callers that wait.

The package has no thread. A caller that waits reads the library's queue until its own result arrives. While no caller
waits, events stay in the library, whose backpressure slows their senders.
"""
import contextlib
import ctypes
import io
import os
import threading
import time
import weakref
from collections.abc import Callable, Mapping, Sequence

from . import _decode as decode
from . import _native as native
from ._backlog import EventBacklog
from .errors import ClosedError, ForkError, InvalidError
from .events import Event, Ready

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


def _start(
    options: Mapping[str, Option], kv: bool, ordering: bool, state: bytes | None, meta: bytes | None
) -> ctypes.c_void_p:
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
        """Wakes the callers that wait for `subject`: a receiver, the backlog or Ready. None wakes all callers."""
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
    """A running node. Access `backlog` and `receivers` only within use(), which locks the node or raises ClosedError."""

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
        self.backlog = EventBacklog(backlog_bytes)
        self.receivers: dict[int, Callable[[native.Event], None]] = {}  # by request id, until the completion
        self._owner = _Owner(_start(options, kv, ordering, state, meta))
        self.use, self.wake, self.stop = self._owner.use, self._owner.wake, self._owner.stop
        self.node = self._owner.node
        self.wakers = self._owner.wakers  # called by the reader of events, or with None on any thread
        self.was_ready = False
        self._taken_at = time.monotonic()
        self._holding = False
        weakref.finalize(self, self._owner.stop, 0)

    def call(self, name: str, *arguments: object) -> int:
        with self.use():
            node = self.node()
            return native.call(name, node, *arguments)

    def submit(self, receiver: Callable[[native.Event], None], name: str, *arguments: object) -> None:
        """Makes a request, and passes its events to `receiver` as they are read."""
        with self.use():
            node = self.node()
            self.receivers[native.call(name, node, *arguments)] = receiver

    def descriptor(self) -> io.FileIO:
        """Returns a duplicate of the event descriptor, which stays valid if another thread closes the node."""
        with self.use():
            node = self.node()
            # map() runs no bytecode between the two calls, so a KeyboardInterrupt cannot leak the descriptor.
            return next(map(io.FileIO, map(os.dup, [native.call("event_fd", node)])))

    def remove_waker(self, wake: Callable[[object], None]) -> None:
        """Removes `wake` from `wakers`, and waits for a call of it that is in progress."""
        with self._owner.lock:
            self.wakers.discard(wake)

    def read_until(self, ready: Callable[[], bool]) -> bool:
        """Routes pending events until `ready`, which runs within use(), returns True. Returns its result. Does not block."""
        raw = native.Event(size=ctypes.sizeof(native.Event))
        with self.use():
            node = self.node()
            count = 0
            while not (done := ready()) and count < _BATCH and native.call("next_event", node, raw, 0):
                count += 1
                self._route(raw)
            return done

    def _route(self, raw: native.Event) -> None:
        if (receiver := self.receivers.get(raw.request_id)) is not None:
            self.wake(receiver)
            if raw.kind == native.Kind.COMPLETE:
                del self.receivers[raw.request_id]
            receiver(raw)
        elif (event := decode.event(raw, self.memberlist)) is not None:
            if isinstance(event, Ready):
                self.wake(Ready)
                self.was_ready = True
            if not self.backlog:
                self.wake(self.backlog)
            self.backlog.push(event, decode.size(raw))
            self._hold_senders()

    def take_event(self) -> Event:
        """Removes the oldest event from the backlog. Call it within use()."""
        self._taken_at = time.monotonic()
        self._hold_senders()
        return self.backlog.pop()

    def _hold_senders(self) -> None:
        """Slows down the senders while the backlog fills, unless the program has taken no event for a second."""
        left_ms = int(1000 * (self._taken_at + 1 - time.monotonic()))
        hold = self.backlog.half_full() and left_ms > 0
        if hold or self._holding:
            native.call("hold_senders", self.node(), left_ms if hold else 0)
        self._holding = hold
