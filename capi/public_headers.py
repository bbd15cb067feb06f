#!/usr/bin/env python3
"""Prints core/engine/engine.h and the headers that it includes transitively, one per line."""
import pathlib
import re

root = pathlib.Path(__file__).resolve().parents[1]
found, left = set(), ["core/engine/engine.h"]
while left:
    header = left.pop()
    if header in found or not (root / header).is_file():
        continue
    found.add(header)
    left += re.findall(r'^#include "(.+?)"', (root / header).read_text(), re.M)
print("\n".join(sorted(found)))
