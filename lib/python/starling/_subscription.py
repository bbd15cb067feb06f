"""A consumer of ordered events."""
import contextlib
import ctypes
import dataclasses
import math
import time

from . import _decode as decode
from . import _native as native
from ._backlog import Backlog
from ._waiters import Waiter, deadline_after
from .errors import ClosedError, Error, NotFoundError, from_code
from .events import Delivery, Flags, UserEvent

# The time after which the library voids a tentative event.
_TENTATIVE_SECONDS = 60.0


class AsyncSubscription:
    """An asynchronous iterator over Delivery objects, and a context manager that closes the subscription."""

    # Other calls also read this subscription's deliveries from the library. To bound memory without a loss, a full
    # backlog ends the library's subscription, and next() starts another one at the last cursor. The new one
    # lacks the timeouts of the earlier tentative events, so this class takes them over.

    def __init__(self, waiter: Waiter, options: native.Subscription) -> None:
        self._waiter, self._handle, self._options = waiter, waiter.handle, options
        self._backlog: Backlog[Delivery] = Backlog(self._handle.backlog_bytes)
        self._node = ctypes.c_void_p()  # valid only within Handle.use()
        self._request = 0
        self._error: Error | None = None
        # Unresolved tentative events by sender and timestamp: of the library's present subscription, and of earlier ones.
        self._tentative: dict[tuple[str, int], UserEvent] = {}
        self._expiring: dict[tuple[str, int], tuple[float, UserEvent]] = {}
        self._resume()

    def _resume(self) -> None:
        with self._handle.use():
            self._node = self._handle.node()
            if not self._request and not self._backlog and not self._error:
                self._request = native.call("subscribe", self._node, self._options)
                self._handle.receivers[self._request] = self._receive
                due = deadline_after(_TENTATIVE_SECONDS)
                self._expiring |= {key: (due, event) for key, event in self._tentative.items()}
                self._tentative.clear()

    def _pause(self) -> None:
        request, self._request = self._request, 0
        if request:
            del self._handle.receivers[request]
            with contextlib.suppress(NotFoundError):  # the subscription has ended, and its completion is unread
                native.call("unsubscribe", self._node, request)

    def _receive(self, raw: native.Event) -> None:
        if raw.kind == native.Kind.COMPLETE:
            self._request = 0
            self._error = (
                from_code(raw.result, native.text(raw.name)) if raw.result else ClosedError("subscription has ended")
            )
            return
        self._backlog.push(delivery := decode.delivery(raw), decode.size(raw))
        if event := delivery.event:
            key = event.sender, event.tentative_id or event.timestamp_us
            self._tentative.pop(key, None)
            self._expiring.pop(key, None)
            if Flags.TENTATIVE in event.flags:
                self._tentative[key] = dataclasses.replace(event, payload=b"", flags=Flags.VOID)
        if raw.cursor:
            self._options.after, self._options.consumer = raw.cursor, None
        if self._backlog.full():
            self._pause()

    def _void_at(self) -> float:
        return next((due for due, _ in self._expiring.values()), math.inf)

    async def next(self, timeout: float | None = None) -> Delivery | None:
        """Returns the next delivery, or None after `timeout` seconds. Raises ClosedError after close()."""

        async def resume() -> None:
            self._resume()

        deadline = deadline_after(timeout)
        while True:
            with self._handle.use():
                wake_at = min(deadline, self._void_at())
            ready = await self._waiter.until(self._receive, lambda: bool(self._backlog) or not self._request, wake_at)
            with self._handle.use():
                if self._backlog:
                    return self._backlog.pop()
                if self._error:
                    raise self._error
                if not ready and time.monotonic() >= self._void_at():
                    _, void = self._expiring.pop(next(iter(self._expiring)))
                    return Delivery(native.text(self._options.after or b""), void)
            if not ready and time.monotonic() >= deadline:
                return None
            await self._waiter.retry(resume)

    def close(self) -> None:
        """Ends the subscription and discards its unread deliveries."""
        with contextlib.suppress(ClosedError), self._handle.use():
            self._backlog, self._error = Backlog(0), ClosedError("subscription is closed")
            self._handle.wake()
            self._pause()

    def __aiter__(self) -> "AsyncSubscription":
        return self

    async def __anext__(self) -> Delivery:
        with contextlib.suppress(ClosedError):
            if delivery := await self.next():
                return delivery
        raise StopAsyncIteration

    def __enter__(self) -> "AsyncSubscription":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
