"""Copies the library's events, which are valid only until its next one, into Python objects."""
import json
from ctypes import string_at
from dataclasses import dataclass

from . import _native as native
from . import events
from ._native import Kind, text

_MEMBER_EVENTS = {
    Kind.MEMBER_JOIN: events.MemberJoin,
    Kind.MEMBER_LEAVE: events.MemberLeave,
    Kind.MEMBER_FAILED: events.MemberFailed,
    Kind.MEMBER_UPDATE: events.MemberUpdate,
    Kind.MEMBER_REAP: events.MemberReap,
}
# An estimate of the memory of an event's objects, without its payload.
_EVENT_BYTES = 1024


@dataclass(frozen=True)
class Completion:
    result: int
    message: str
    count: int
    payload: bytes
    pairs: dict[str, str]
    publication: events.Publication


def size(raw: native.Event) -> int:
    return _EVENT_BYTES + int(raw.payload_bytes) + len(raw.name) + len(raw.cursor)


def payload(raw: native.Event) -> bytes:
    return string_at(raw.payload, raw.payload_bytes)


def completion(raw: native.Event) -> Completion:
    return Completion(
        raw.result,
        text(raw.name),
        raw.count,
        payload(raw),
        native.texts(native.pairs(raw.pairs, raw.pair_count)),
        events.Publication(text(raw.id), events.Order(raw.order), events.Flags(raw.flags)),
    )


def member(raw: native.Event | native.Member, tags: dict[str, bytes], memberlist: bool) -> events.Member:
    meta = tags.pop("meta", b"") if memberlist else b""
    return events.Member(text(raw.name), native.address(raw.address), events.State(raw.state), native.texts(tags), meta)


def user_event(raw: native.Event) -> events.UserEvent:
    return events.UserEvent(
        text(raw.name),
        payload(raw),
        text(raw.sender),
        raw.lamport_time,
        events.Flags(raw.flags),
        events.Order(raw.order),
        text(raw.topic),
        text(raw.id),
        raw.timestamp_us,
        raw.tentative_id,
    )


def delivery(raw: native.Event) -> events.Delivery:
    return events.Delivery(
        text(raw.cursor),
        user_event(raw) if raw.kind == Kind.ORDERED_EVENT else None,
        raw.count if raw.kind == Kind.ORDERED_GAP else None,
    )


def event(raw: native.Event, memberlist: bool) -> events.Event | None:
    """Returns None for a kind that belongs to a request or to a later version."""
    name, sender = text(raw.name), text(raw.sender)
    if raw.kind in _MEMBER_EVENTS:
        tags = {"meta": payload(raw)} if memberlist else native.pairs(raw.pairs, raw.pair_count)
        return _MEMBER_EVENTS[raw.kind](member(raw, tags, memberlist))
    match raw.kind:
        case Kind.USER_EVENT:
            return user_event(raw)
        case Kind.MEMBER_SUSPECT:
            return events.MemberSuspect(name, sender)
        case Kind.MEMBER_REFUSED:
            return events.MemberRefused(name)
        case Kind.NAME_CONFLICT:
            return events.NameConflict(name, native.address(raw.address))
        case Kind.NAME_LOST:
            return events.NameLost(name)
        case Kind.USER_EVENT_GAP:
            return events.UserEventGap(raw.count, sender)
        case Kind.MESSAGE:
            return events.Message(payload(raw), sender, native.address(raw.address))
        case Kind.QUERY:
            return events.Query(name, payload(raw), sender, raw.lamport_time, raw.count / 1000, raw.query_id)
        case Kind.KEYS_CHANGED:
            keys = native.pairs(raw.pairs, raw.pair_count)
            return events.KeysChanged(sorted(keys, key=lambda key: keys[key] != b"primary"))
        case Kind.KV_SET:
            return events.KvSet(name, payload(raw), sender)
        case Kind.KV_DELETED:
            return events.KvDeleted(name)
        case Kind.PEER_STATE:
            return events.PeerState(payload(raw), native.address(raw.address), events.Flags(raw.flags))
        case Kind.LOG:
            return events.Log(name, text(payload(raw)))
        case Kind.OVERFLOW:
            return events.Overflow(raw.count)
        case Kind.INCIDENT_STARTED | Kind.INCIDENT_ENDED:
            return events.Incident(**json.loads(payload(raw)))
        case Kind.READY:
            return events.Ready()
    return None
