"""A member of a starling or Serf cluster. Node has blocking methods, and AsyncNode has the same ones for asyncio."""
from ._node import AsyncNode, Node, Subscription
from ._subscription import AsyncSubscription
from .errors import (
    BusyError, ClosedError, Error, FailedError, ForkError, InvalidError, LibraryError, NotFoundError, NotReadyError,
    StoppedError, SystemCallError, TimedOutError, TooLargeError, UnsupportedError)
from .events import (
    Delivery, Event, Flags, KeysChanged, KvDeleted, KvSet, Log, Member, MemberEvent, MemberFailed, MemberJoin,
    MemberLeave, MemberReap, MemberRefused, MemberSuspect, MemberUpdate, Message, NameConflict, NameLost, Order,
    Overflow, PeerState, Publication, Query, QueryResult, State, UserEvent, UserEventGap)

__all__ = [
    "AsyncNode", "AsyncSubscription", "BusyError", "ClosedError", "Delivery", "Error", "Event", "FailedError", "Flags",
    "ForkError", "InvalidError", "KeysChanged", "KvDeleted", "KvSet", "LibraryError", "Log", "Member", "MemberEvent",
    "MemberFailed", "MemberJoin", "MemberLeave", "MemberReap", "MemberRefused", "MemberSuspect", "MemberUpdate",
    "Message", "NameConflict", "NameLost", "Node", "NotFoundError", "NotReadyError", "Order", "Overflow", "PeerState",
    "Publication", "Query", "QueryResult", "State", "StoppedError", "Subscription", "SystemCallError", "TimedOutError",
    "TooLargeError", "UnsupportedError", "UserEvent", "UserEventGap"]
