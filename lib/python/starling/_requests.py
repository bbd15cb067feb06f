"""The operations of a node. AsyncNode inherits the coroutines, and Node runs them with a waiter that blocks."""
import ctypes
import json
import time
from collections.abc import Iterable, Mapping, Sequence
from ctypes import POINTER, sizeof
from itertools import chain

from . import _decode as decode
from . import _native as native
from ._handle import Handle
from ._native import Kind, milliseconds, sized, string, strings
from ._subscription import AsyncSubscription
from ._waiters import Waiter, deadline_after
from .errors import InvalidError, NotFoundError, NotReadyError, from_code
from .events import Event, Incident, IncidentReport, Member, Order, Publication, Query, QueryResult, Ready


class Reads:
    """Reads of local state, which never wait for the network. `name` and `address` are those of the local member."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        with handle.use():
            node = handle.node()
            native.call("local_address", node, address := native.Address())
            self.name = native.text(native.library().starling_local_name(node))
        self.address = native.address(address)

    def members(self) -> list[Member]:
        """Returns all members, including the local one, sorted by name."""
        array = POINTER(native.Member)()
        count = self._handle.call("members", ctypes.byref(array))
        try:
            return [
                decode.member(each, native.pairs(each.tags, each.tag_count), self._handle.memberlist)
                for each in array[:count]
            ]
        finally:
            native.library().starling_free(array)

    def check_ready(self) -> None:
        """Raises NotReadyError, with the reason, until the node has loaded the cluster's members and KV entries."""
        self._handle.call("ready")

    def kv_get(self, key: str) -> bytes | None:
        """Returns the value of `key` in the local replica, or None. Raises NotReadyError."""
        buffer = ctypes.create_string_buffer(256)
        try:
            while (length := self._handle.call("kv_get", key, buffer, len(buffer))) >= len(buffer):
                buffer = ctypes.create_string_buffer(length + 1)
        except NotFoundError:
            return None
        return buffer.raw[:length]

    def kv_list(self, prefix: str = "") -> dict[str, bytes]:
        """Returns the entries whose keys begin with `prefix`, sorted by key. Raises NotReadyError."""
        array = POINTER(native.Pair)()
        count = self._handle.call("kv_list", prefix, ctypes.byref(array))
        try:
            return native.pairs(array, count)
        finally:
            native.library().starling_free(array)


class _Outcome:
    """Collects the events of one request. The library reports at most one ack and one response per member."""

    def __init__(self) -> None:
        self.completion: decode.Completion | None = None
        self.acks: set[str] = set()
        self.counted_acks = 0
        self.responses: dict[str, bytes] = {}

    def receive(self, raw: native.Event) -> None:
        if raw.kind == Kind.COMPLETE:
            self.completion = decode.completion(raw)
        elif raw.kind == Kind.QUERY_ACK:
            if sender := native.text(raw.sender):
                self.acks.add(sender)
            else:
                self.counted_acks += raw.count
        elif raw.kind == Kind.QUERY_RESPONSE:
            self.responses[native.text(raw.sender)] = decode.payload(raw)

    def result(self) -> decode.Completion:
        assert self.completion is not None
        if self.completion.result < 0:
            raise from_code(self.completion.result, self.completion.message)
        return self.completion


class Requests(Reads):
    """Operations that wait for their result. Durations are in seconds, and a str payload is sent as UTF-8."""

    def __init__(self, waiter: Waiter) -> None:
        super().__init__(waiter.handle)
        self._waiter = waiter

    async def _complete(self, outcome: _Outcome, name: str, *arguments: object) -> decode.Completion:
        async def attempt() -> decode.Completion:
            outcome.completion = None
            self._handle.submit(outcome.receive, name, *arguments)
            await self._waiter.until(outcome.receive, lambda: outcome.completion is not None)
            return outcome.result()

        return await self._waiter.retry(attempt)

    async def _request(self, name: str, *arguments: object) -> decode.Completion:
        return await self._complete(_Outcome(), name, *arguments)

    async def _call(self, name: str, *arguments: object) -> None:
        async def attempt() -> None:
            self._handle.call(name, *arguments)

        await self._waiter.retry(attempt)

    async def next_event(self, timeout: float | None = None) -> Event | None:
        """Returns the next event, or None after `timeout`. With several readers, each event goes to one of them."""
        deadline = deadline_after(timeout)
        while await self._waiter.until(Event, self._handle.has_event, deadline):
            if event := self._handle.take_event():
                return event
        return None

    async def wait_ready(self, timeout: float | None = None) -> None:
        """Waits until check_ready() succeeds. Raises NotReadyError after `timeout`, or StoppedError. Consumes no event."""
        deadline, handle = deadline_after(timeout), self._handle
        while True:
            was_ready = handle.was_ready
            try:
                return self.check_ready()
            except NotReadyError:
                if time.monotonic() >= deadline:
                    raise
            # The event reports only the first readiness, and neither a later one nor a stop.
            await self._waiter.until(Ready, lambda: handle.was_ready != was_ready, min(deadline, deadline_after(0.5)))

    async def join(self, seed: str) -> int:
        """Joins through "HOST" or "HOST:PORT". Returns how many were reached, or raises FailedError or TimedOutError."""
        return (await self._request("join", seed)).count

    async def leave(self) -> None:
        """Leaves gracefully. A node that has left cannot join again."""
        await self._request("leave")

    async def force_leave(self, name: str, *, prune: bool = False) -> None:
        """Marks a failed member as left. `prune` also removes it from all lists."""
        await self._request("force_leave", name, prune)

    async def set_tags(self, tags: Mapping[str, str]) -> None:
        """Replaces the local member's tags. Raises TooLargeError above 512 encoded bytes."""
        await self._request("set_tags", strings(chain(*tags.items())), len(tags))

    async def broadcast(
        self,
        name: str,
        payload: bytes | str = b"",
        *,
        coalesce: bool = False,
        starling_only: bool = False,
        stop_rule: str | None = None,
    ) -> int:
        """Sends a user event to all members. Returns the number of Serf members that will not receive it.

        `coalesce` lets receivers skip it for a later event of its name. `starling_only` accepts an event that is too
        large for Serf members. `stop_rule` selects gossip instead of the reliable broadcast, as `starling event -gossip` does.
        """
        options = native.BroadcastOptions(sizeof(native.BroadcastOptions), string(stop_rule), coalesce, starling_only)
        return (await self._request("broadcast", name, *sized(payload), options)).count

    async def broadcast_burst(
        self,
        events: Iterable[tuple[str, bytes | str]],
        *,
        coalesce: bool = False,
        starling_only: bool = False,
        stop_rule: str | None = None,
    ) -> None:
        """Works like broadcast() for each name and payload, in order. After an error, any others may have been sent."""
        options = native.BroadcastOptions(sizeof(native.BroadcastOptions), string(stop_rule), coalesce, starling_only)
        fields = [native.UserEvent(string(name), *sized(payload)) for name, payload in events]
        array, sent = (native.UserEvent * len(fields))(*fields), 0

        async def submit() -> int:
            count = ctypes.c_size_t(len(array) - sent)
            self._handle.submit(outcome.receive, "broadcast_burst", array[sent], count, options)
            return count.value

        while sent < len(array):
            outcome = _Outcome()
            sent += await self._waiter.retry(submit)
            await self._waiter.until(outcome.receive, lambda: outcome.completion is not None)
            outcome.result()

    async def send(self, to: str, payload: bytes | str, *, reliable: bool = True) -> None:
        """Sends a Message to the library member `to`: by TCP if `reliable`, otherwise in one datagram that may be lost."""
        await self._request("send", to, *sized(payload), reliable)

    async def query(
        self,
        name: str,
        payload: bytes | str = b"",
        *,
        members: Sequence[str] | None = None,
        tags: Mapping[str, str] | None = None,
        timeout: float | None = None,
        acks: bool = False,
        relay_factor: int = 0,
    ) -> QueryResult:
        """Sends a query, and returns at `timeout` or once all members have responded.

        `members` and `tags`, whose values are regular expressions, select the receivers. The default timeout grows with
        the cluster. `relay_factor` members, at most 255, relay a copy of each response.
        With `tags` and without `members`, the responders are unknown, so it waits for the timeout.
        With an empty list of `members`, it sends no query and returns an empty result.
        """
        if not 0 <= relay_factor <= 255:
            raise InvalidError(f"relay factor out of range: relay_factor={relay_factor}")
        names, filters = [members] if isinstance(members, str) else members or [], tags or {}
        if members is not None and not names:
            return QueryResult(set(), {}, 0)
        options = native.QueryOptions(
            sizeof(native.QueryOptions),
            strings(names) if names else None,
            len(names),
            strings(chain(*filters.items())),
            len(filters),
            milliseconds(timeout),
            relay_factor,
            acks,
        )
        outcome = _Outcome()
        completion = await self._complete(outcome, "query", name, *sized(payload), options)
        dropped = completion.count - len(outcome.responses)
        return QueryResult(outcome.acks, outcome.responses, dropped, outcome.counted_acks)

    async def respond(self, query: Query, payload: bytes | str) -> None:
        """Responds to a query, once. Raises TimedOutError after the query's deadline."""
        await self._request("respond", query.id, *sized(payload))

    async def _keys(self, operation: int, key: str | None, local: bool) -> decode.Completion:
        return await self._request("keys", operation | (native.KEYS_LOCAL if local else 0), key)

    async def list_keys(self, *, local: bool = False) -> dict[str, int]:
        """Returns each key in base64, with the number of members that hold it. `local` asks only the local member."""
        return {key: int(count) for key, count in (await self._keys(native.KEYS_LIST, None, local)).pairs.items()}

    async def install_key(self, key: str, *, local: bool = False) -> None:
        """Makes all members, or the local one, accept a base64 key. Raises FailedError unless all succeed."""
        await self._keys(native.KEYS_INSTALL, key, local)

    async def use_key(self, key: str, *, local: bool = False) -> None:
        """Makes all members, or the local one, encrypt with an installed key. Raises FailedError unless all succeed."""
        await self._keys(native.KEYS_USE, key, local)

    async def remove_key(self, key: str, *, local: bool = False) -> None:
        """Removes a key other than the primary one from all members, or the local one. Raises FailedError unless all succeed."""
        await self._keys(native.KEYS_REMOVE, key, local)

    async def explain(self, name: str) -> dict[str, str]:
        """Returns the node's view of a member, with the keys of starling_explain(). Raises NotFoundError."""
        return (await self._request("explain", name)).pairs

    async def incidents(self) -> IncidentReport:
        """Returns the incidents of the node and its cluster or fleet, as `starling status` lists them."""
        report = json.loads((await self._request("incidents")).payload)
        current, ended = ([Incident(**one) for one in report[key]] for key in ("open", "ended"))
        return IncidentReport(current, ended, report["incomplete"])

    async def counters(self) -> dict[str, int]:
        """Returns the counters of `starling info`."""
        return {name: int(value) for name, value in (await self._request("counters")).pairs.items()}

    async def save_state(self) -> bytes:
        """Returns the `state` for the next start: clocks, incarnation, some peers and the keys. Store it as a secret."""
        return (await self._request("save_state")).payload

    async def kv_set(self, key: str, value: bytes | str, *, ttl: float | None = None) -> None:
        """Sets `key`, which expires after `ttl` if that is given. Raises NotReadyError, or FailedError if full."""
        ttl_ms = 0 if ttl is None else max(1, milliseconds(ttl, bits=63))
        await self._call("kv_set", key, *sized(value), ttl_ms)

    async def kv_delete(self, key: str) -> None:
        """Deletes `key`. Raises NotReadyError."""
        await self._call("kv_delete", key)

    async def publish(
        self,
        name: str,
        payload: bytes | str = b"",
        *,
        order: Order,
        topic: str | None = None,
        starling_only: bool = False,
        client_id: str | None = None,
        timeout: float | None = None,
        fallback: bool = False,
        optimistic: bool = False,
    ) -> Publication:
        """Publishes an ordered event. After TimedOutError, the event may still be delivered.

        In total order, `client_id` is an idempotency key, and `timeout` limits the wait for a sequencer (default 5 s).
        `fallback` then uses FIFO order instead of failing. `optimistic` also delivers the event as tentative.
        """
        options = native.PublishOptions(
            sizeof(native.PublishOptions),
            string(topic),
            string(client_id),
            order.value,
            starling_only,
            milliseconds(timeout),
            fallback,
            optimistic,
        )
        return (await self._request("publish", name, *sized(payload), options)).publication

    def subscribe(
        self,
        topic: str | None = None,
        *,
        after: str | None = None,
        consumer: str | None = None,
        total_only: bool = False,
        optimistic: bool = False,
    ) -> AsyncSubscription:
        """Subscribes to the ordered events of `topic`, or of all topics. Close the result after use.

        `after` is a cursor, an id or "oldest"; by default delivery starts with the next event. The committed cursor of
        `consumer` replaces `after`; a new name commits its start.
        `total_only` omits other orders. `optimistic` adds tentative and void events.
        """
        return AsyncSubscription(
            self._waiter,
            native.Subscription(
                sizeof(native.Subscription), string(topic), string(after), string(consumer), total_only, optimistic
            ),
        )

    async def commit(self, consumer: str, cursor: str | None) -> None:
        """Stores the cursor of a processed delivery in the journal. None deletes the consumer."""
        await self._request("commit", consumer, cursor)

    async def set_meta(self, meta: bytes) -> None:
        """Memberlist mode: replaces the local member's metadata, of at most 512 bytes."""
        await self._request("set_meta", *sized(meta))

    async def queue_broadcast(self, payload: bytes | str, *, key: str | None = None) -> None:
        """Memberlist mode: queues a message for gossip. It supersedes a queued message with the same `key`."""
        await self._request("queue_broadcast", key, *sized(payload))

    async def set_local_state(self, state: bytes) -> None:
        """Memberlist mode: replaces the application state that each push/pull sends."""
        await self._request("set_local_state", *sized(state))
