#!/usr/bin/env python3
"""Sums up a meson test run: prints "PASSED FAILED SKIPPED" to stdout and the skips and failures to stderr.

    scripts/checks/count_tests.py BUILD/meson-logs/testlog.json

A GoogleTest program counts as its cases and a Python unittest as its methods; anything else counts as one.
"""
import json
import re
import sys


def count(test):
    """(passed, failed, skipped) of one record of meson's log."""
    result, output = test["result"], test.get("stdout", "") or ""
    if result == "SKIP":
        return 0, 0, 1
    good = result in ("OK", "EXPECTEDFAIL")
    numbers = {
        word: int(match[1]) if (match := re.search(pattern, output, re.M)) else 0
        for word, pattern in {
            "passed": r"^\[  PASSED  \] (\d+) test",
            "skipped": r"^\[  SKIPPED \] (\d+) test",
            "failed": r"^\[  FAILED  \] (\d+) test",
        }.items()
    }
    if sum(numbers.values()) == 0:
        ran = re.search(r"^Ran (\d+) tests? in", output + (test.get("stderr", "") or ""), re.M)
        if good and ran:
            return int(ran[1]), 0, 0
        return (1, 0, 0) if good else (0, 1, 0)
    # A program may pass its cases and still fail, for example when a sanitizer reports a leak at exit.
    failed = numbers["failed"] if good else max(1, numbers["failed"])
    return numbers["passed"], failed, numbers["skipped"]


def failed_cases(output, lines_max=30):
    """Returns the output lines of the failed cases of a GoogleTest program."""
    lines = []
    for case in re.split(r"^(?=\[ RUN      \] )", output, flags=re.M)[1:]:
        end = re.search(r"^\[ +(OK|SKIPPED|FAILED) +\] .*", case, re.M)
        if end and end[1] == "FAILED":
            lines += case[: end.end()].splitlines()[:lines_max]
    return lines


def skips(test):
    """Returns (name, reason) for a skipped test, or for each skipped case of a GoogleTest program."""
    output = (test.get("stdout") or "") + (test.get("stderr") or "")
    if test["result"] == "SKIP":
        return [(test["name"], output)]
    return [
        (name, reason) for reason, name in re.findall(r": Skipped\n(.*?)^\[  SKIPPED \] (\S+)", output, re.M | re.S)
    ]


def main():
    sums = [0, 0, 0]
    with open(sys.argv[1], encoding="utf-8") as log:
        for line in log:
            test = json.loads(line)
            counts = count(test)
            sums = [total + one for total, one in zip(sums, counts)]
            for name, reason in skips(test):
                print(f"skip {name}: {' '.join(reason.split())}", file=sys.stderr)
            if counts[1]:
                print(f"---- {test['name']}: {test['result']}", file=sys.stderr)
                text = (test.get("stdout") or "") + (test.get("stderr") or "")
                print("\n".join(failed_cases(text)[:120] or text.splitlines()[-40:]), file=sys.stderr)
    if sum(sums) == 0:
        sums[1] = 1  # a run without a test proves nothing
    print(*sums)


if __name__ == "__main__":
    main()
