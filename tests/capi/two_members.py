#!/usr/bin/env python3
"""Joins two nodes in one process through ctypes, to check that the plain C ABI is sufficient.

    two_members.py LIBSTARLING.so
"""
import ctypes as c
import mmap
import sys

lib = c.CDLL(sys.argv[1])


class Address(c.Structure):
    _fields_ = [("ip", c.c_uint8 * 16), ("port", c.c_uint16), ("reserved", c.c_uint8 * 6)]


class Options(c.Structure):
    _fields_ = [("size", c.c_size_t), ("name", c.c_char_p), ("advertise", Address), ("members_max", c.c_uint32),
                ("shards", c.c_uint32), ("seed", c.c_uint64), ("entropy", c.c_void_p), ("key", c.c_void_p),
                ("key_bytes", c.c_size_t), ("flags", c.c_uint32), ("detect_ms", c.c_uint32)]


class Rx(c.Structure):
    _fields_ = [("from_", Address), ("bytes", c.c_char_p), ("length", c.c_size_t), ("user_data", c.c_size_t)]


class Tx(c.Structure):
    _fields_ = [("to", Address), ("buffer", c.c_void_p), ("length", c.c_size_t), ("user_data", c.c_size_t)]


class PollResult(c.Structure):
    _fields_ = [("rx_consumed", c.c_size_t), ("tx_count", c.c_size_t), ("deadline_ns", c.c_uint64)]


class Event(c.Structure):
    _fields_ = [("size", c.c_size_t), ("kind", c.c_int), ("member_index", c.c_uint32), ("name", c.c_char_p),
                ("address", Address), ("payload", c.c_void_p), ("payload_bytes", c.c_size_t)]


lib.starling_footprint.restype = lib.starling_tx_buffer_size.restype = c.c_size_t
lib.starling_strerror.restype = lib.starling_version.restype = c.c_char_p
NO_STREAMS, JOIN, BURST = 1, 1, 64


class Member:
    def __init__(self, name, port, now, members_max=1000):
        options = Options()
        lib.starling_options_init(c.byref(options), c.c_size_t(c.sizeof(options)))
        options.name, options.seed, options.flags, options.members_max = name, port, NO_STREAMS, members_max
        lib.starling_address_parse(b"10.0.0.1:%d" % port, c.byref(options.advertise))
        size = lib.starling_footprint(c.byref(options))
        self.memory = mmap.mmap(-1, size)  # zeroed
        self.start = c.c_void_p(c.addressof(c.c_char.from_buffer(self.memory)))
        self.handle = c.c_void_p()
        error = lib.starling_create(c.byref(options), self.start, c.c_size_t(size), c.c_uint64(now), c.byref(self.handle))
        assert error == 0, lib.starling_strerror(error)
        self.buffers = [c.create_string_buffer(lib.starling_tx_buffer_size(self.handle)) for _ in range(BURST)]
        self.port, self.inbox, self.joined = port, [], set()

    def poll(self, now, members):
        rx, tx, result = (Rx * len(self.inbox))(), (Tx * BURST)(), PollResult()
        for slot, (port, datagram) in zip(rx, self.inbox):
            lib.starling_address_parse(b"10.0.0.1:%d" % port, c.byref(slot.from_))
            slot.bytes, slot.length = datagram, len(datagram)
        for slot, buffer in zip(tx, self.buffers):
            slot.buffer = c.addressof(buffer)
        lib.starling_poll(self.handle, 0, c.c_uint64(now), rx, c.c_size_t(len(rx)), tx, c.c_size_t(BURST), c.byref(result))
        del self.inbox[:result.rx_consumed]
        for slot in tx[:result.tx_count]:
            if slot.to.port in members:
                members[slot.to.port].inbox.append((self.port, c.string_at(slot.buffer, slot.length)))
        event = Event(size=c.sizeof(Event))
        while lib.starling_next_event(self.handle, c.byref(event)) == 1:
            if event.kind == JOIN:
                self.joined.add(event.name)


def main():
    members = {port: Member(name, port, 0) for port, name in ((1, b"one"), (2, b"two"))}
    seed = Address()
    lib.starling_address_parse(b"10.0.0.1:1", c.byref(seed))
    assert lib.starling_join(members[2].handle, c.byref(seed)) == 0
    for millisecond in range(5000):
        for member in members.values():
            member.poll(millisecond * 1_000_000, members)
    for member in members.values():
        assert member.joined == {b"one", b"two"}, member.joined
        lib.starling_destroy(member.handle)
    print("two nodes of starling", lib.starling_version().decode(), "joined")


if __name__ == "__main__":
    main()
