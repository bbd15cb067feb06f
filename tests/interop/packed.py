"""A minimal msgpack encoder and decoder, for the types that RPC and memberlist use.

Keeps str and bin distinct (str and bytes), and preserves the order of map keys.
"""
import struct


class Truncated(Exception):
    """The data ends in the middle of a value."""


def pack(value):
    """Encodes a value compactly. bytes are encoded as bin."""
    if value is None:
        return b"\xc0"
    if isinstance(value, bool):
        return b"\xc3" if value else b"\xc2"
    if isinstance(value, int):
        if -32 <= value <= 127:
            return struct.pack("b", value)
        for code, form, low, high in (
            (0xCC, ">B", 0, 255),
            (0xCD, ">H", 0, 65535),
            (0xCE, ">I", 0, 2**32 - 1),
            (0xCF, ">Q", 0, 2**64 - 1),
            (0xD3, ">q", -(2**63), -1),
        ):
            if low <= value <= high:
                return bytes([code]) + struct.pack(form, value)
    if isinstance(value, float):
        return b"\xcb" + struct.pack(">d", value)
    if isinstance(value, str):
        return _sized(value.encode("utf-8", "surrogateescape"), 0xA0, 31, 0xD9, 0xDA, 0xDB)
    if isinstance(value, bytes):
        return _sized(value, None, -1, 0xC4, 0xC5, 0xC6)
    if isinstance(value, (list, tuple)):
        return _counted(len(value), 0x90, 0xDC) + b"".join(map(pack, value))
    if isinstance(value, dict):
        return _counted(len(value), 0x80, 0xDE) + b"".join(pack(key) + pack(item) for key, item in value.items())
    raise TypeError(type(value))


def raw(value):
    """Encodes bytes or text in the old raw family, which gossip messages use."""
    data = value.encode() if isinstance(value, str) else value
    if len(data) < 32:
        return bytes([0xA0 | len(data)]) + data
    return b"\xda" + struct.pack(">H", len(data)) + data


def _sized(data, fix, fix_max, code8, code16, code32):
    if fix is not None and len(data) <= fix_max:
        return bytes([fix | len(data)]) + data
    if len(data) < 256:
        return bytes([code8, len(data)]) + data
    if len(data) < 65536:
        return bytes([code16]) + struct.pack(">H", len(data)) + data
    return bytes([code32]) + struct.pack(">I", len(data)) + data


def _counted(count, fix, code16):
    return bytes([fix | count]) if count < 16 else bytes([code16]) + struct.pack(">H", count)


_FIXED = {
    0xCA: ">f",
    0xCB: ">d",
    0xCC: ">B",
    0xCD: ">H",
    0xCE: ">I",
    0xCF: ">Q",
    0xD0: ">b",
    0xD1: ">h",
    0xD2: ">i",
    0xD3: ">q",
}
_LENGTHS = {
    0xC4: ">B",
    0xC5: ">H",
    0xC6: ">I",
    0xD9: ">B",
    0xDA: ">H",
    0xDB: ">I",
    0xDC: ">H",
    0xDD: ">I",
    0xDE: ">H",
    0xDF: ">I",
}


def unpack(data, at=0):
    """Decodes the value at offset `at`. Returns (value, end offset)."""

    def take(count):
        nonlocal at
        if at + count > len(data):
            raise Truncated
        at += count
        return data[at - count : at]

    def text(length):
        return bytes(take(length)).decode("utf-8", "surrogateescape")

    def array(length):
        nonlocal at
        items = []
        for _ in range(length):
            item, at = unpack(data, at)
            items.append(item)
        return items

    def mapping(length):
        items = array(2 * length)
        return dict(zip(items[::2], items[1::2]))

    code = take(1)[0]
    if code < 0x80:
        return code, at
    if code >= 0xE0:
        return code - 256, at
    if code < 0x90:
        return mapping(code & 15), at
    if code < 0xA0:
        return array(code & 15), at
    if code < 0xC0:
        return text(code & 31), at
    if code in (0xC0, 0xC2, 0xC3):
        return {0xC0: None, 0xC2: False, 0xC3: True}[code], at
    if code in _FIXED:
        form = _FIXED[code]
        return struct.unpack(form, take(struct.calcsize(form)))[0], at
    form = _LENGTHS[code]
    length = struct.unpack(form, take(struct.calcsize(form)))[0]
    if code in (0xC4, 0xC5, 0xC6):
        return bytes(take(length)), at
    return (text if code < 0xDC else array if code < 0xDE else mapping)(length), at


def unpack_all(data):
    """Returns (the complete values at the start of `data`, the remaining bytes)."""
    values, at = [], 0
    while at < len(data):
        try:
            value, at = unpack(data, at)
        except Truncated:
            break
        values.append(value)
    return values, data[at:]
