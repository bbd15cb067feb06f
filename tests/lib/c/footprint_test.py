#!/usr/bin/env python3
"""Reports the library's size, and checks its resident memory with 1,000 members against a limit and the README.

    footprint_test.py LIBSTARLING.so RESIDENT_MEMORY
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

LIMIT = 1_500_000
SLACK = 1.15  # on the README's figures, for rounding and for other compilers
SYSTEM = re.compile(r"lib(c|m|stdc\+\+|gcc_s|crypto)\.so|ld-linux")


def output(*command):
    return subprocess.check_output(command, text=True)


# Meson sets this variable. It makes malloc() fill each allocation, including buffers that are never used.
os.environ.pop("MALLOC_PERTURB_", None)
library, resident_memory = sys.argv[1:]
found = {
    "resident": int(output(resident_memory, "0", "false").split()[0]),
    "with 150 bytes": int(output(resident_memory, "150", "false").split()[0]),
}
paths = dict(re.findall(r"(\S+) => (\S+)", output("ldd", library)))
needed = re.findall(r"NEEDED.*\[(.*)\]", output("readelf", "-d", library))
with tempfile.TemporaryDirectory() as directory:
    output("strip", "-o", f"{directory}/library", library)
    files = [f"{directory}/library"] + [paths[name] for name in needed if not SYSTEM.match(name)]
    print(found | {"code": sum(map(os.path.getsize, files))})

assert found["resident"] <= LIMIT, f"the limit is {LIMIT} bytes"
readme = " ".join((pathlib.Path(__file__).resolve().parents[3] / "README.md").read_text().split())
for words, size in found.items():
    stated = float(re.search(rf"([\d.]+) MB {words}", readme)[1])
    assert (
        size <= stated * 1e6 * SLACK
    ), f"README.md states {stated} MB {words}, but the measured size is {size / 1e6:.2f}"
