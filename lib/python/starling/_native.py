"""The ctypes declarations of lib/include/starling/. tests/lib/python/header_test.py compares the two."""
import ctypes
import enum
import functools
import os
from collections.abc import Iterable
from ctypes import (
    POINTER,
    Structure,
    c_char_p,
    c_int,
    c_int64,
    c_size_t,
    c_uint8,
    c_uint16,
    c_uint32,
    c_uint64,
    c_void_p,
)
from typing import Any

from .errors import InvalidError, LibraryError, from_code

SONAME = "libstarling.so.2"
VERSION_MAJOR, VERSION_MINOR = 2, 0
ADDRESS_TEXT_BYTES = 56
KEYS_LIST, KEYS_INSTALL, KEYS_USE, KEYS_REMOVE, KEYS_LOCAL = 0, 1, 2, 3, 16

Kind = enum.IntEnum(
    "Kind",
    """
    MEMBER_JOIN MEMBER_LEAVE MEMBER_FAILED MEMBER_UPDATE MEMBER_REAP MEMBER_SUSPECT MEMBER_REFUSED NAME_CONFLICT NAME_LOST
    COMPLETE USER_EVENT USER_EVENT_GAP MESSAGE QUERY QUERY_ACK QUERY_RESPONSE KEYS_CHANGED KV_SET KV_DELETED
    ORDERED_EVENT ORDERED_GAP ORDERED_PROGRESS PEER_STATE LOG OVERFLOW READY INCIDENT_STARTED INCIDENT_ENDED""",
)


class Address(Structure):
    _fields_ = [("ip", c_uint8 * 16), ("port", c_uint16), ("reserved", c_uint8 * 6)]


class Pair(Structure):
    _fields_ = [("key", c_char_p), ("value", c_void_p), ("value_bytes", c_size_t)]


class Member(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("address", Address),
        ("state", c_int),
        ("member_index", c_uint32),
        ("tags", POINTER(Pair)),
        ("tag_count", c_size_t),
    ]


class Event(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("kind", c_int),
        ("result", c_int),
        ("request_id", c_int64),
        ("name", c_char_p),
        ("sender", c_char_p),
        ("payload", c_void_p),
        ("payload_bytes", c_size_t),
        ("pairs", POINTER(Pair)),
        ("pair_count", c_size_t),
        ("address", Address),
        ("member_index", c_uint32),
        ("state", c_int),
        ("count", c_uint64),
        ("query_id", c_uint64),
        ("lamport_time", c_uint64),
        ("flags", c_uint32),
        ("order", c_int),
        ("topic", c_char_p),
        ("id", c_char_p),
        ("cursor", c_char_p),
        ("timestamp_us", c_uint64),
        ("tentative_id", c_uint64),
    ]


class BroadcastOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("stop_rule", c_char_p),
        ("coalesce", c_int),
        ("starling_only", c_int),
        ("borrow_payload", c_int),
    ]


class UserEvent(Structure):
    _fields_ = [("name", c_char_p), ("payload", c_char_p), ("payload_bytes", c_size_t)]


class QueryOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("members", POINTER(c_char_p)),
        ("member_count", c_size_t),
        ("tags", POINTER(c_char_p)),
        ("tag_count", c_size_t),
        ("timeout_ms", c_uint32),
        ("relay_factor", c_uint32),
        ("want_acks", c_int),
        ("reserved", c_int),
    ]


class PublishOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("topic", c_char_p),
        ("client_id", c_char_p),
        ("order", c_int),
        ("starling_only", c_int),
        ("timeout_ms", c_uint32),
        ("fallback", c_int),
        ("optimistic", c_int),
        ("borrow_payload", c_int),
    ]


class Subscription(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("topic", c_char_p),
        ("after", c_char_p),
        ("consumer", c_char_p),
        ("total_only", c_int),
        ("optimistic", c_int),
    ]


# Each function, without its prefix: the result type, then the argument types.
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "last_error": (c_char_p,),
    "version": (c_char_p,),
    "free": (None, c_void_p),
    "address_format": (c_int, POINTER(Address), c_char_p, c_size_t),
    "config_new": (c_void_p,),
    "config_free": (None, c_void_p),
    "config_set": (c_int, c_void_p, c_char_p, c_char_p),
    "config_restore": (c_int, c_void_p, c_char_p, c_size_t),
    "config_set_meta": (c_int, c_void_p, c_char_p, c_size_t),
    "config_enable_cells": (c_int, c_void_p),
    "config_enable_kv": (c_int, c_void_p),
    "config_enable_ordering": (c_int, c_void_p),
    "config_separate_replies": (c_int, c_void_p),
    "start": (c_int, c_void_p, POINTER(c_void_p)),
    "stop": (c_int, c_void_p, c_int),
    "event_fd": (c_int, c_void_p),
    "reply_fd": (c_int, c_void_p),
    "next_reply": (c_int, c_void_p, POINTER(Event)),
    "next_event": (c_int, c_void_p, POINTER(Event), c_int),
    "members": (c_int, c_void_p, POINTER(POINTER(Member))),
    "local_name": (c_char_p, c_void_p),
    "local_address": (c_int, c_void_p, POINTER(Address)),
    "join": (c_int64, c_void_p, c_char_p),
    "leave": (c_int64, c_void_p),
    "force_leave": (c_int64, c_void_p, c_char_p, c_int),
    "set_tags": (c_int64, c_void_p, POINTER(c_char_p), c_size_t),
    "broadcast": (c_int64, c_void_p, c_char_p, c_char_p, c_size_t, POINTER(BroadcastOptions)),
    "broadcast_burst": (c_int64, c_void_p, POINTER(UserEvent), POINTER(c_size_t), POINTER(BroadcastOptions)),
    "send": (c_int64, c_void_p, c_char_p, c_char_p, c_size_t, c_int),
    "query": (c_int64, c_void_p, c_char_p, c_char_p, c_size_t, POINTER(QueryOptions)),
    "respond": (c_int64, c_void_p, c_uint64, c_char_p, c_size_t),
    "keys": (c_int64, c_void_p, c_int, c_char_p),
    "explain": (c_int64, c_void_p, c_char_p),
    "ready": (c_int, c_void_p),
    "incidents": (c_int64, c_void_p),
    "counters": (c_int64, c_void_p),
    "save_state": (c_int64, c_void_p),
    "kv_set": (c_int, c_void_p, c_char_p, c_char_p, c_size_t, c_uint64),
    "kv_delete": (c_int, c_void_p, c_char_p),
    "kv_get": (c_int, c_void_p, c_char_p, c_char_p, c_size_t),
    "kv_list": (c_int, c_void_p, c_char_p, POINTER(POINTER(Pair))),
    "publish": (c_int64, c_void_p, c_char_p, c_char_p, c_size_t, POINTER(PublishOptions)),
    "subscribe": (c_int64, c_void_p, POINTER(Subscription)),
    "unsubscribe": (c_int, c_void_p, c_int64),
    "commit": (c_int64, c_void_p, c_char_p, c_char_p),
    "set_meta": (c_int64, c_void_p, c_char_p, c_size_t),
    "queue_broadcast": (c_int64, c_void_p, c_char_p, c_char_p, c_size_t),
    "set_local_state": (c_int64, c_void_p, c_char_p, c_size_t),
}


@functools.cache
def library() -> ctypes.CDLL:
    """Loads the library at its first use, so that importing the package never fails."""
    path = os.environ.get("STARLING_LIB") or SONAME
    try:
        loaded = ctypes.CDLL(path)
        for name, (result, *arguments) in FUNCTIONS.items():
            function = getattr(loaded, f"starling_{name}")
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        raise LibraryError(
            f"cannot load libstarling: {error}; install it and run ldconfig, "
            f"or set STARLING_LIB to the path of {SONAME}"
        ) from None
    version, needed = text(loaded.starling_version()), f"{VERSION_MAJOR}.{VERSION_MINOR}"
    major, minor = map(int, version.split(".")[:2])
    if major != VERSION_MAJOR or minor < VERSION_MINOR:
        raise LibraryError(f"incompatible libstarling: path={path} version={version}; install version {needed}")
    return loaded


def call(name: str, *arguments: object) -> int:
    """Calls a function that has a return code, and raises the exception for a negative one. Encodes str arguments."""
    function = getattr(library(), f"starling_{name}")
    result: int = function(*(string(each) if isinstance(each, str) else each for each in arguments))
    if result < 0:
        raise from_code(result, text(library().starling_last_error()))
    return result


def text(value: bytes) -> str:
    """Decodes a string from the network. string() restores any bytes that are not UTF-8."""
    return value.decode(errors="surrogateescape")


def string(value: str | None) -> bytes | None:
    if value is None:
        return None
    if "\0" in value:
        raise InvalidError("string contains a NUL character")
    return value.encode(errors="surrogateescape")


def strings(values: Iterable[str]) -> "ctypes.Array[c_char_p]":
    encoded = [string(each) for each in values]
    return (c_char_p * len(encoded))(*encoded)


def sized(payload: bytes | str) -> tuple[bytes, int]:
    data = payload.encode(errors="surrogateescape") if isinstance(payload, str) else bytes(memoryview(payload))
    return data, len(data)


def milliseconds(seconds: float | None, bits: int = 31) -> int:
    """Converts a duration. Checks the range, because ctypes truncates integers silently."""
    if not seconds:
        return 0
    if not 0 < seconds * 1000 < (1 << bits) - 1:
        raise InvalidError(f"duration out of range: seconds={seconds}")
    return max(1, round(seconds * 1000))


def pairs(array: "ctypes._Pointer[Pair]", count: int) -> dict[str, bytes]:
    return {text(pair.key): ctypes.string_at(pair.value, pair.value_bytes) for pair in array[:count]}


def texts(values: dict[str, bytes]) -> dict[str, str]:
    return {key: text(value) for key, value in values.items()}


def address(value: Address) -> str:
    buffer = ctypes.create_string_buffer(ADDRESS_TEXT_BYTES)
    call("address_format", value, buffer, len(buffer))
    return text(buffer.value)
