#!/usr/bin/env python3
"""Writes the public C++ headers in the form in which applications include them.

    export_headers.py OUTPUT_DIRECTORY DEPFILE HEADER...

Each HEADER is copied to OUTPUT_DIRECTORY, and the headers that it includes transitively to OUTPUT_DIRECTORY/internal.
The copies include each other as <starling/internal/...>, and their macros get the prefix STARLING_. They therefore
cannot collide with an application's own io/file.h or CHECK.
"""
import pathlib
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
INCLUDE = re.compile(r'^#include "(.+?)"', re.M)
# XXH_INLINE_ALL configures xxHash and must keep its name.
UNPREFIXED_MACRO = re.compile(r"^#define (?!STARLING_|XXH_)(\w+)", re.M)


def main():
    output, depfile, *public = map(pathlib.Path, sys.argv[1:])
    copies = {header: output / header.name for header in public}
    texts, pending = {}, list(public)
    while pending:
        header = pending.pop()
        texts[header] = header.read_text(encoding="utf-8")
        for name in INCLUDE.findall(texts[header]):
            if ROOT / name not in copies:
                copies[ROOT / name] = output / "internal" / name
                pending.append(ROOT / name)

    macros = {name for text in texts.values() for name in UNPREFIXED_MACRO.findall(text)}
    macro_use = re.compile(rf"\b({'|'.join(macros)})\b")
    shutil.rmtree(output / "internal", ignore_errors=True)
    for header, copy in copies.items():
        text = INCLUDE.sub(r"#include <starling/internal/\1>", texts[header])
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(macro_use.sub(r"STARLING_\1", text), encoding="utf-8")
    inputs = " ".join(str(header).replace(" ", "\\ ") for header in copies)
    depfile.write_text(f"{copies[public[0]]}: {inputs}\n")


if __name__ == "__main__":
    main()
