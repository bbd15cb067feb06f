#!/usr/bin/env python3
"""Checks the vocabulary rules of STYLE.md.

    scripts/checks/wording.py [--counts] [ROOT]     prints one line per violation and exits with status 1

No file name, identifier, comment, string or page may contain a retired word. Comments and documentation may each contain
at most 10 indefinite pronouns per 10,000 words; --counts prints these two rates.
"""
import argparse
import pathlib
import re
import sys

from tidy import COMMENT_OR_LITERAL, walk

# Pattern of a retired word -> its replacement.
RETIRED = {
    "lane[sd]?": "shard",
    "kin": "starling peer",
    "strangers?": "Serf peer or untrusted sender",
    "rumours?": "extension message or event gossip",
    "jury|juries": "quorum probe",
    "jurors?": "voter",
    "tether(?:s|ed)?": "liveness connection",
    "fallen": "host failure",
    "comebacks?": "flap damping",
    "hearsay": "failed-sequencer query",
    "commons": "ordered broadcast",
    "pulses?": "stats poller",
    "reunions?": "auto-rejoin",
    "porters?": "acceptor",
    "doors?": "listener, server or API",
    "desks?": "dispatcher or manager",
    "tales?": "delivery report",
    "levell?ing": "recovering",
    "anew": "again",
    "whoever|somebody|nobody|everybody|anybody": "the actor's name: member, peer, client or caller",
    "time-outs?": "timeout",
    "folders?": "directory",
}
RETIRED_WORD = re.compile(r"(?<![a-z])(?:" + "|".join(f"({word})" for word in RETIRED) + r")(?![a-z])", re.I)
# Paths that may contain retired words, with the reason.
EXEMPT = {
    "LICENSE": "not written by this project",
    "scripts/checks/wording.py": "lists the words",
    "tests/lint/wording_test.py": "tests this check",
    "sim/world/frozen_labels.h": "renaming these strings would change the outcome of every seed",
    "tests/fuzz/corpus/": "fuzzer input",
    "tests/vectors/": "recorded from Serf",
}
WORD_BOUNDARY = re.compile(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])|\\[nt]")

PRONOUN = re.compile(r"\b(?:who|whom|whoever|(?:some|no|every|any)body|(?:some|no |every|any)one)\b", re.I)
PRONOUNS_PER_10000_MAX = 10


def text_files(root):
    """Yields (path from the root, text) for each file that is neither exempt nor binary."""
    for path in walk(root):
        name = path.relative_to(root).as_posix()
        if not name.startswith(tuple(EXEMPT)) and b"\0" not in (data := path.read_bytes()):
            yield name, data.decode(errors="replace")


def retired_in(line):
    """Yields a complaint for each retired word in a line, including the parts of identifiers."""
    line = line.replace("CURLOPT_NOBODY", "")  # libcurl's name for a HEAD request
    for match in RETIRED_WORD.finditer(WORD_BOUNDARY.sub(" ", line)):
        yield f"{match[0]!r} is a retired word; write {list(RETIRED.values())[match.lastindex - 1]}"


def retired_words(files):
    for name, text in files:
        yield from (f"{name}: {complaint}" for complaint in retired_in(name))
        for number, line in enumerate(text.split("\n"), 1):
            yield from (f"{name}:{number}: {complaint}" for complaint in retired_in(line))


def prose(name, text):
    """Returns ("comments" or "documentation", the natural-language text of a file)."""
    if name.endswith(".md"):
        return "documentation", "" if name.startswith("docs/protocol/") else text
    if name.endswith((".h", ".cc", ".c", ".def", ".go")):
        return "comments", "\n".join(match[0] for match in COMMENT_OR_LITERAL.finditer(text) if match[0][0] == "/")
    return "comments", "\n".join(re.findall(r'(?:^|\s)# [^\n]*|""".*?"""', text, re.S))


def pronoun_rates(files):
    """Returns {kind of text: (pronouns per 10,000 words, names of the files that contain one)}."""
    totals = {}
    for name, text in files:
        kind, words = prose(name, text)
        total = totals.setdefault(kind, {"words": 0, "pronouns": 0, "files": []})
        total["words"] += len(re.findall(r"[A-Za-z][\w'-]*", words))
        if pronouns := len(PRONOUN.findall(words)):
            total["pronouns"] += pronouns
            total["files"].append(name)
    return {
        kind: (10_000 * total["pronouns"] / max(1, total["words"]), total["files"]) for kind, total in totals.items()
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--counts", action="store_true")
    parser.add_argument("root", nargs="?", type=pathlib.Path, default=pathlib.Path(__file__).parents[2])
    options = parser.parse_args()
    files = list(text_files(options.root.resolve()))
    violations = list(retired_words(files))
    for kind, (rate, names) in sorted(pronoun_rates(files).items()):
        summary = f"{kind}: {rate:.1f} indefinite pronouns per 10,000 words"
        if rate > PRONOUNS_PER_10000_MAX:
            violations.append(f"{summary}, limit {PRONOUNS_PER_10000_MAX}; name the actor in {', '.join(names[:20])}")
        elif options.counts:
            print(summary)
    for violation in violations:
        print(violation)
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
