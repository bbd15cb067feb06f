#!/usr/bin/env python3
"""Checks the table in docs/guides/embedding.md: the library's size, and its memory use with 1,000 members.

    footprint_test.py LIBSTARLING.so OPTIMIZATION
"""
import ctypes as c
import mmap
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from two_members import Member

MEMBERS = 1000
SLACK = 1.15  # for rounding, and for other compilers


def text(raw):
    return bytes([0xa0 + len(raw)]) + raw


def alive(number):
    fields = {b"Addr": text(bytes([10, 1, number >> 8, number & 255])), b"Incarnation": b"\x01",
              b"Meta": text(b"\xff\x81" + text(b"backend") + text(b"8080")), b"Node": text(b"back-end-%d" % number),
              b"Port": b"\xcd\x1f\x0a", b"Vsn": text(bytes([1, 5, 2, 2, 5, 5]))}
    return b"\x04\x86" + b"".join(text(key) + value for key, value in fields.items())


member = Member(b"one", 1, 0, MEMBERS)
for step in range(MEMBERS - 1):
    member.inbox.append((2, alive(step)))
    member.poll(step * 10_000_000, {})
assert len(member.joined) == MEMBERS, len(member.joined)
pages = c.create_string_buffer(len(member.memory) // mmap.PAGESIZE + 1)
assert c.CDLL(None).mincore(member.start, c.c_size_t(len(member.memory)), pages) == 0
found = {"in use": sum(page & 1 for page in pages.raw) * mmap.PAGESIZE, "reserved": len(member.memory)}
if sys.argv[2] == "2":
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["strip", "-o", f"{directory}/library", sys.argv[1]], check=True)
        found["stripped"] = os.path.getsize(f"{directory}/library")
print(found)

page = (pathlib.Path(__file__).resolve().parents[2] / "docs/guides/embedding.md").read_text()
for word, size in found.items():
    stated = float(re.search(rf"([\d.]+) MB {word}", page)[1])
    assert size <= stated * 1e6 * SLACK, f"docs/guides/embedding.md states {stated} MB {word}, but the measured size is {size / 1e6:.2f}"
