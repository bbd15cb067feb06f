"""The two ways to wait for the node's descriptors. All other code is common to Node and AsyncNode."""
import abc
import asyncio
import contextlib
import io
import itertools
import math
import os
import select
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from ._handle import Handle
from .errors import BusyError, Error
from .events import Event

T = TypeVar("T")
# Keeps a timeout within the range of poll(2).
_SLEEP_SECONDS_MAX = 3600.0


def deadline_after(seconds: float | None) -> float:
    return math.inf if seconds is None else time.monotonic() + seconds


class Waiter(abc.ABC):
    def __init__(self, handle: Handle, busy_timeout: float | None) -> None:
        self.handle = handle
        self._busy_timeout = busy_timeout

    @abc.abstractmethod
    async def until(self, subject: object, ready: Callable[[], bool], deadline: float = math.inf) -> bool:
        """Reads replies until `ready` returns True, or returns False at the deadline. Never suspends after a True.

        `subject` is the argument of Handle.wake() when `ready` may change, or Event to wait for the event queue.
        Callers that share it have the same condition.
        """

    async def retry(self, attempt: Callable[[], Awaitable[T]]) -> T:
        """Repeats `attempt` with exponential backoff while it raises BusyError."""
        deadline, delay = deadline_after(self._busy_timeout), 0.001
        while True:
            try:
                return await attempt()
            except BusyError:
                if time.monotonic() >= deadline:
                    raise
            await self.until(object(), lambda: False, deadline_after(delay))
            delay = min(2 * delay, 0.1)


class ThreadWaiter(Waiter):
    """Blocks the calling thread, so its coroutines never suspend."""

    async def until(self, subject: object, ready: Callable[[], bool], deadline: float = math.inf) -> bool:
        if self.handle.read_until(ready):
            return True
        # Objects own the descriptors, because a KeyboardInterrupt can skip any cleanup. See also Handle.descriptor().
        ends = itertools.chain.from_iterable(map(os.pipe2, [os.O_CLOEXEC | os.O_NONBLOCK]))
        wakeup, waker = map(io.FileIO, ends, ["r", "w"])

        def wake(changed: object) -> None:
            if changed in (None, subject):
                with contextlib.suppress(OSError, ValueError):  # the wait has ended
                    waker.write(b"!")

        with wakeup, waker, self.handle.descriptor(subject) as events:
            poller = select.poll()
            poller.register(events, select.POLLIN)
            poller.register(wakeup, select.POLLIN)
            try:
                self.handle.wakers.add(wake)
                while not self.handle.read_until(ready):
                    if (seconds := deadline - time.monotonic()) <= 0:
                        return False
                    if wakeup.fileno() in dict(poller.poll(1000 * min(seconds, _SLEEP_SECONDS_MAX))):
                        wakeup.read(4096)
            finally:
                self.handle.remove_waker(wake)
        return True


class LoopWaiter(Waiter):
    """Suspends the calling task. All waiting tasks share one registration per descriptor with the event loop."""

    def __init__(self, handle: Handle, busy_timeout: float | None) -> None:
        super().__init__(handle, busy_timeout)
        self._loop = asyncio.get_running_loop()
        self._registration = contextlib.ExitStack()
        self._event_registration = contextlib.ExitStack()  # only while a task waits for an event
        self._waiting: dict[object, list[asyncio.Event]] = {}  # by subject
        self._has_woken = False

    def _wake(self, subject: object) -> None:
        if tasks := self._waiting.get(subject):
            tasks[0].set()  # a task wakes the next one when its wait ends
            self._has_woken = True
        elif subject is None and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._wake_all)

    def _wake_all(self) -> None:
        for subject in self._waiting:
            self._wake(subject)

    def _read(self) -> None:
        self._has_woken = False
        try:
            self.handle.read_until(lambda: self._has_woken)
        except Error:
            self._wake_all()  # each task gets the error from its own read

    def _watch(self, registration: contextlib.ExitStack, descriptor: io.FileIO, callback: Callable[[], None]) -> None:
        self._loop.add_reader(registration.enter_context(descriptor), callback)
        registration.callback(self._loop.remove_reader, descriptor)

    def _register(self) -> None:
        self._watch(self._registration, self.handle.descriptor(), self._read)
        self.handle.wakers.add(self._wake)
        self._registration.callback(self.handle.remove_waker, self._wake)

    async def until(self, subject: object, ready: Callable[[], bool], deadline: float = math.inf) -> bool:
        await asyncio.sleep(0)  # a steady stream of events must not starve other tasks
        if self.handle.read_until(ready):
            return True
        if not self._waiting:
            self._register()
        tasks = self._waiting.setdefault(subject, [])
        tasks.append(changed := asyncio.Event())
        try:
            if subject is Event and len(tasks) == 1:
                self._watch(self._event_registration, self.handle.descriptor(Event), lambda: self._wake(Event))
            while not self.handle.read_until(ready):
                if (seconds := deadline - time.monotonic()) <= 0:
                    return False
                changed.clear()
                timer = self._loop.call_later(min(seconds, _SLEEP_SECONDS_MAX), changed.set)
                try:
                    await changed.wait()
                finally:
                    timer.cancel()
            return True
        finally:
            tasks.remove(changed)
            if not tasks:
                del self._waiting[subject]
                if subject is Event:
                    self._event_registration.close()
            self._wake(subject)
            if not self._waiting:
                self._registration.close()
