"""A consumer of ordered events."""
import contextlib
import ctypes

from . import _decode as decode
from . import _native as native
from ._backlog import Backlog
from ._waiters import Waiter, deadline_after
from .errors import ClosedError, Error, NotFoundError, from_code
from .events import Delivery


class AsyncSubscription:
    """An asynchronous iterator over Delivery objects, and a context manager that closes the subscription."""

    # Other calls also read this subscription's deliveries from the library. To bound memory without a loss, a full
    # backlog ends the library's subscription, and next() starts another one at the last cursor.

    def __init__(self, waiter: Waiter, options: native.Subscription) -> None:
        self._waiter, self._handle, self._options = waiter, waiter.handle, options
        self._backlog: Backlog[Delivery] = Backlog(self._handle.backlog_bytes)
        self._node = ctypes.c_void_p()  # valid only within Handle.use()
        self._request = 0
        self._error: Error | None = None
        self._resume()

    def _resume(self) -> None:
        with self._handle.use():
            self._node = self._handle.node()
            if not self._request and not self._backlog and not self._error:
                self._request = native.call("subscribe", self._node, self._options)
                self._handle.receivers[self._request] = self._receive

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
        self._backlog.push(decode.delivery(raw), decode.size(raw))
        if raw.cursor:
            self._options.after, self._options.consumer = raw.cursor, None
        if self._backlog.full():
            self._pause()

    async def next(self, timeout: float | None = None) -> Delivery | None:
        """Returns the next delivery, or None after `timeout` seconds. Raises ClosedError after close()."""

        async def resume() -> None:
            self._resume()

        deadline = deadline_after(timeout)
        while await self._waiter.until(lambda: bool(self._backlog) or not self._request, deadline):
            with self._handle.use():
                if self._backlog:
                    return self._backlog.pop()
                if self._error:
                    raise self._error
            await self._waiter.retry(resume)
        return None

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
