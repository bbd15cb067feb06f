"""Events and results. Addresses have the form "10.0.0.7:7946" or "[::1]:7946"."""
import enum
from dataclasses import dataclass, field


class State(enum.Enum):
    """The state of a member. ALIVE includes suspected and leaving members; NONE means reaped."""

    NONE = 0
    ALIVE = 1
    LEFT = 2
    FAILED = 3


class Order(enum.Enum):
    """The delivery order of an event."""

    NONE = 0
    FIFO = 1
    CAUSAL = 2
    TIME = 3
    TOTAL = 4


class Flags(enum.IntFlag):
    """Properties of an event or a publication."""

    COALESCE = 1  # the sender allows skipping the event for a later one of its name
    UNORDERED = 2  # delivered in order of arrival and not verified, because ordering is not enabled
    LATE = 4  # an event that should follow this one was delivered first
    JOIN = 8  # a peer's state that was sent as part of a join
    DUPLICATE = 16  # a publication whose client id had been sequenced before
    TENTATIVE = 32  # an optimistic event that awaits its sequencer
    VOID = 64  # withdraws the tentative event with this id


@dataclass(frozen=True)
class Member:
    """A cluster member. In memberlist mode it has `meta` instead of `tags`."""

    name: str
    address: str
    state: State
    tags: dict[str, str]
    meta: bytes


@dataclass(frozen=True)
class QueryResult:
    """The acks and responses of a query, by member name. A full event queue has dropped `dropped` further responses.

    `counted_acks` is the number of further acks from other cells, beyond the limit on named acks.
    """

    acks: set[str]
    responses: dict[str, bytes]
    dropped: int
    counted_acks: int = 0


@dataclass(frozen=True)
class Publication:
    """An accepted ordered event. `order` differs from the requested one after a fallback."""

    id: str
    order: Order
    flags: Flags


class Event:
    """The base of all events. Later versions may add subclasses."""


@dataclass(frozen=True)
class MemberEvent(Event):
    """The base of all changes of the member list, including those of the local member."""

    member: Member


class MemberJoin(MemberEvent):
    """A member has joined, or has rejoined after it had left or failed."""


class MemberLeave(MemberEvent):
    """A member has left gracefully."""


class MemberFailed(MemberEvent):
    """A member was declared failed."""


class MemberUpdate(MemberEvent):
    """A member has changed its tags or address."""


class MemberReap(MemberEvent):
    """A member was removed from the list."""


@dataclass(frozen=True)
class MemberSuspect(Event):
    """`sender` suspects the member `name`, which fails unless it refutes the suspicion."""

    name: str
    sender: str


@dataclass(frozen=True)
class MemberRefused(Event):
    """The full member table had no row for the member `name`. Raise the option `members_max`."""

    name: str


@dataclass(frozen=True)
class NameConflict(Event):
    """The node at `address` claims the local member's name. The cluster votes on the name."""

    name: str
    address: str


@dataclass(frozen=True)
class NameLost(Event):
    """The local member has lost the vote on its name. Close the node."""

    name: str


@dataclass(frozen=True)
class UserEvent(Event):
    """A user event. `sender` is empty if it arrived by gossip. The fields from `order` on apply to ordered events."""

    name: str
    payload: bytes
    sender: str
    lamport_time: int
    flags: Flags
    order: Order
    topic: str
    id: str
    timestamp_us: int  # since 1970, by the clock of the sequencer or else of the sender
    tentative_id: int  # for a confirmed optimistic event, its earlier timestamp_us


@dataclass(frozen=True)
class UserEventGap(Event):
    """`count` user events of `sender` will never be reported. Unknown values are 0 and empty."""

    count: int
    sender: str


@dataclass(frozen=True)
class Message(Event):
    """A message from send(). In memberlist mode, `sender` is empty, and broadcasts also arrive as messages."""

    payload: bytes
    sender: str
    address: str


@dataclass(frozen=True)
class Query(Event):
    """A query whose filters match the local member. Pass it to respond() within `timeout` seconds of its arrival."""

    name: str
    payload: bytes
    sender: str
    lamport_time: int
    timeout: float
    id: int


@dataclass(frozen=True)
class KeysChanged(Event):
    """The keyring has changed. `keys` are in base64, the primary key first. repr() omits them, to keep them out of logs."""

    keys: list[str] = field(repr=False)


@dataclass(frozen=True)
class KvSet(Event):
    """`sender` has set a key of the KV store."""

    key: str
    value: bytes
    sender: str


@dataclass(frozen=True)
class KvDeleted(Event):
    """A key of the KV store was deleted or has expired."""

    key: str


@dataclass(frozen=True)
class PeerState(Event):
    """Memberlist mode: the push/pull state of the peer at `address`."""

    payload: bytes
    address: str
    flags: Flags


@dataclass(frozen=True)
class Log(Event):
    """A log line. `level` is "TRACE", "DEBUG", "INFO", "WARN" or "ERR"."""

    level: str
    text: str


@dataclass(frozen=True)
class Overflow(Event):
    """`count` events were dropped because they were not read in time. List the members and the KV store again."""

    count: int


@dataclass(frozen=True)
class Ready(Event):
    """The node has joined its cluster and loaded its members and KV entries. Reported once."""


@dataclass(frozen=True)
class Incident(Event):
    """A fault has started, or has ended if `ended_us` is set. `members` names the first of the `affected` ones."""

    kind: str
    subject: str
    severity: str
    summary: str
    evidence: str
    members: list[str]
    affected: int
    started_us: int  # since 1970
    ended_us: int


@dataclass(frozen=True)
class IncidentReport:
    """The open incidents, worst first, and the last ones that have ended. `incomplete` explains why some may be missing."""

    open: list[Incident]
    ended: list[Incident]
    incomplete: str


@dataclass(frozen=True)
class Delivery:
    """An item of a subscription: an `event`, a `gap`, or with neither only a new cursor."""

    cursor: str  # the position after this item, for commit() and subscribe()
    event: UserEvent | None = None
    gap: int | None = None  # at most this many events are gone; 0 if unknown
