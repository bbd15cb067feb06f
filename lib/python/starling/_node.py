"""The blocking interface and the asyncio interface."""
import asyncio
import contextlib
import functools
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from ._handle import Handle, Option
from ._native import milliseconds
from ._options import signature
from ._requests import Reads, Requests
from ._subscription import AsyncSubscription
from ._waiters import LoopWaiter, ThreadWaiter
from .errors import ClosedError
from .events import Delivery, Event

P = ParamSpec("P")
T = TypeVar("T")
_BACKLOG_BYTES = 16 << 20
_BUSY_SECONDS = 30.0
_LEAVE_SECONDS = 10.0


def _run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through a ThreadWaiter, and therefore ends in one step."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return cast(T, stop.value)
    raise AssertionError("a blocking call was suspended")


def _blocking(
    method: Callable[Concatenate[Requests, P], Coroutine[Any, Any, T]]
) -> Callable[Concatenate["Node", P], T]:
    def call(node: "Node", /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return _run(method(node._requests, *arguments, **keywords))

    functools.update_wrapper(call, method)
    return call


def _typed_as(_: Callable[P, None]) -> Callable[[Callable[..., T]], Callable[Concatenate[Any, P], T]]:
    """Gives a method the parameters of a function. typing.Unpack would need Python 3.11 and a recent type checker."""
    return lambda method: method


class Subscription:
    """An iterator over Delivery objects, and a context manager that closes the subscription."""

    def __init__(self, subscription: AsyncSubscription) -> None:
        self._subscription = subscription

    def next(self, timeout: float | None = None) -> Delivery | None:
        """Returns the next delivery, or None after `timeout` seconds. Raises ClosedError after close()."""
        return _run(self._subscription.next(timeout))

    def close(self) -> None:
        """Ends the subscription and discards its unread deliveries."""
        self._subscription.close()

    def __iter__(self) -> Iterator[Delivery]:
        with contextlib.suppress(ClosedError):
            while delivery := self.next():
                yield delivery

    def __enter__(self) -> "Subscription":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Node(Reads):
    """A cluster member with blocking methods, which any thread may call. As a context manager, it leaves on exit."""

    @_typed_as(signature)
    def __init__(
        self,
        *,
        kv: bool = False,
        ordering: bool = False,
        state: bytes | None = None,
        meta: bytes | None = None,
        backlog_bytes: int = _BACKLOG_BYTES,
        busy_timeout: float | None = _BUSY_SECONDS,
        **options: Option,
    ) -> None:
        """Starts the node. With the option `start_join`, returns after the join or raises FailedError.

        options: the keys of starling_config_set(), such as node_name="a", start_join=["10.0.0.7"], tags={"role": "web"}
        kv, ordering: enable the KV store and ordered events
        state: the result of save_state() in an earlier run
        meta: the initial metadata in memberlist mode
        backlog_bytes: the memory for the unread deliveries of each subscription
        busy_timeout: the seconds for which a request retries under backpressure; None means no limit
        """
        handle = Handle(options, kv=kv, ordering=ordering, state=state, meta=meta, backlog_bytes=backlog_bytes)
        super().__init__(handle)
        self._requests = Requests(ThreadWaiter(handle, busy_timeout))

    next_event = _blocking(Requests.next_event)
    wait_ready = _blocking(Requests.wait_ready)
    join = _blocking(Requests.join)
    leave = _blocking(Requests.leave)
    force_leave = _blocking(Requests.force_leave)
    set_tags = _blocking(Requests.set_tags)
    broadcast = _blocking(Requests.broadcast)
    broadcast_burst = _blocking(Requests.broadcast_burst)
    send = _blocking(Requests.send)
    query = _blocking(Requests.query)
    respond = _blocking(Requests.respond)
    list_keys = _blocking(Requests.list_keys)
    install_key = _blocking(Requests.install_key)
    use_key = _blocking(Requests.use_key)
    remove_key = _blocking(Requests.remove_key)
    explain = _blocking(Requests.explain)
    incidents = _blocking(Requests.incidents)
    counters = _blocking(Requests.counters)
    save_state = _blocking(Requests.save_state)
    kv_set = _blocking(Requests.kv_set)
    kv_delete = _blocking(Requests.kv_delete)
    publish = _blocking(Requests.publish)
    commit = _blocking(Requests.commit)
    set_meta = _blocking(Requests.set_meta)
    queue_broadcast = _blocking(Requests.queue_broadcast)
    set_local_state = _blocking(Requests.set_local_state)

    def subscribe(
        self,
        topic: str | None = None,
        *,
        after: str | None = None,
        consumer: str | None = None,
        total_only: bool = False,
        optimistic: bool = False,
    ) -> Subscription:
        """Subscribes to ordered events, with the arguments of AsyncNode.subscribe(). Close the result after use."""
        return Subscription(
            self._requests.subscribe(
                topic, after=after, consumer=consumer, total_only=total_only, optimistic=optimistic
            )
        )

    def events(self) -> Iterator[Event]:
        """Yields events until the node is closed."""
        with contextlib.suppress(ClosedError):
            while event := self.next_event():
                yield event

    def close(self, timeout: float = _LEAVE_SECONDS) -> bool:
        """Leaves the cluster within `timeout` seconds and frees the node. Returns True if this call completed the leave.

        With 0, the node stops at once, and peers report it as failed. Waiting and later calls raise ClosedError.
        A signal handler may call this method, but no other.
        """
        return self._handle.stop(milliseconds(timeout))

    def __enter__(self) -> "Node":
        return self

    def __exit__(self, *exception: object) -> None:
        self._handle.stop(milliseconds(_LEAVE_SECONDS), raises=not any(exception))


class AsyncNode(Requests):
    """A cluster member for the tasks of one event loop. Create it with start().

    Cancelling a task loses no event, and does not withdraw a request that the task has made.
    """

    @classmethod
    @_typed_as(signature)
    async def start(
        cls,
        *,
        kv: bool = False,
        ordering: bool = False,
        state: bytes | None = None,
        meta: bytes | None = None,
        backlog_bytes: int = _BACKLOG_BYTES,
        busy_timeout: float | None = _BUSY_SECONDS,
        **options: Option,
    ) -> "AsyncNode":
        """Starts a node with the arguments of Node. As an asynchronous context manager, the result leaves on exit."""
        handle = await asyncio.to_thread(
            Handle, options, kv=kv, ordering=ordering, state=state, meta=meta, backlog_bytes=backlog_bytes
        )
        return cls(LoopWaiter(handle, busy_timeout))

    async def events(self) -> AsyncIterator[Event]:
        """Yields events until the node is closed."""
        with contextlib.suppress(ClosedError):
            while event := await self.next_event():
                yield event

    async def close(self, timeout: float = _LEAVE_SECONDS) -> bool:
        """Works like Node.close(), without blocking the event loop."""
        return await asyncio.to_thread(self._handle.stop, milliseconds(timeout))

    async def __aenter__(self) -> "AsyncNode":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await asyncio.to_thread(self._handle.stop, milliseconds(_LEAVE_SECONDS), raises=not any(exception))
