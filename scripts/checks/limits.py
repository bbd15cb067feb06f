#!/usr/bin/env python3
"""Checks docs/reference/limits.md against node/limits/table.cc. --write regenerates the page's first table.

Also fails if the page omits a size option or a drop counter, or if the table and the code that reports to it differ.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADER = "| Limit | Default | Policy | Option | Counter |\n|---|---|---|---|---|\n"
DROP_WORDS = "drop|refused|reject|evict|lost|missed|truncated|abandoned|not_sent|overflow"


def read(path):
    return (ROOT / path).read_text()


def table_rows():
    source = re.sub(r'"\s+"', "", read("node/limits/table.cc"))
    return [
        {key: text or word for key, text, word in re.findall(r'\.(\w+) =\s+(?:"([^"]*)"|(?:&\w+::)?(\w+))', row)}
        for row in re.findall(r"\{\.name.*?\}", source, re.S)
    ]


def markdown(row):
    def code(key):
        return ", ".join(f"`{name}`" for name in row.get(key, "").split(",") if name)

    policy = row["policy"] + ("; **not ready**" if "unready" in row else "")
    return f"| {code('name')} | {row['bound']} | {policy} | {code('option')} | {code('counter')} |\n"


def problems(rows, page):
    keys = set(
        re.findall(r'\{"(\w+)",\s+&(?:Config|Options)::', read("agent/config/options.h") + read("node/options.h"))
    )
    fields = set(re.findall(r"(\w+) =\s", read("core/api/options.h")))
    counters = re.findall(r"^COUNTER\((\w+)", read("core/api/counters.def"), re.M)
    counters += re.findall(r"`starling_(\w+)_total", read("docs/reference/metrics.md"))
    required = {name for name in keys | fields if name.endswith(("_max", "_limit", "_retention", "_bytes", "_slots"))}
    required |= {name for name in counters if re.search(DROP_WORDS, name)}
    for name in sorted(required - set(re.findall(r"`(\w+)`", page))):
        yield f"{name} is not listed; add a row to the limit table, or describe it in docs/reference/limits.md"
    for name in {name for row in rows if "option" in row for name in row["option"].split(",")} - keys:
        yield f"the limit table names the unknown option {name}"
    reported = {
        name
        for layer in ("agent", "node")
        for path in (ROOT / layer).rglob("*.cc")
        for name in re.findall(r'(?:count_limit\(\s*"|"limit:)(\w+)"', path.read_text())
    }
    for name in reported ^ {row["name"] for row in rows if "counter" not in row}:
        yield f"the limit {name} needs both a row without a counter and code that reports it"


def main():
    path, rows = ROOT / "docs/reference/limits.md", table_rows()
    before, _, rest = path.read_text().partition(HEADER)
    page = before + HEADER + "".join(map(markdown, rows)) + re.sub(r"\A(\|.*\n)*", "", rest)
    if "--write" in sys.argv:
        path.write_text(page)
    found = list(problems(rows, page))
    if page != path.read_text():
        found.append("docs/reference/limits.md is out of date; run scripts/checks/limits.py --write")
    return "\n".join(found) or 0


if __name__ == "__main__":
    sys.exit(main())
