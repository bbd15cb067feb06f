#!/usr/bin/env python3
"""Checks the rules of STYLE.md other than formatting, include direction and wording.

    scripts/checks/tidy.py [ROOT]     prints one line per violation and exits with status 1
"""
import os
import pathlib
import re
import sys

DIRECTORIES = ["wire", "core", "node", "io", "agent", "lib", "sim", "tests", "bench", "docs"]
SANS_IO = ["wire", "core", "node", "sim"]
# The simulator's command line for users, which measures, prints and runs seeds in parallel.
PROGRAMS = ("sim/lab/cli/",)

# Description, pattern (matched outside comments and literals), directories where it is banned, exempt paths.
BANNED = [
    ("a clock", r"\b(steady_clock|system_clock|high_resolution_clock|clock_gettime|gettimeofday)\b", SANS_IO, PROGRAMS),
    ("a thread", r"\bstd::j?thread\b|\bpthread_create\b", SANS_IO, PROGRAMS),
    ("a lock", r"\bstd::(\w*mutex|lock_guard|unique_lock|scoped_lock|condition_variable)\b", SANS_IO, PROGRAMS),
    # protozero reports malformed input with an exception.
    ("an exception", r"\b(throw|try|catch)\b", [*SANS_IO, "io"], (*PROGRAMS, "io/journal/etcd_messages.cc")),
    ("unseeded randomness", r"\b(s?rand|random)\s*\(|\brandom_device\b", SANS_IO, ()),
    (
        "console output",
        r"\b(v?f?printf|puts|fputs|perror)\s*\(|\bstd::(cout|cerr|clog)\b",
        [*SANS_IO, "io"],
        (*PROGRAMS, "sim/main.cc", "wire/base/check.cc"),
    ),
    ("an allocation by hand", r"(?<!operator )\bnew\s+[A-Za-z_:]|\b(malloc|calloc|realloc)\s*\(", ["wire", "core"], ()),
    ("a DPDK name", r"\brte_\w+", [*SANS_IO, "io", "agent", "tests"], ("io/dpdk/", "tests/io/dpdk/")),
]

COMMENT_OR_LITERAL = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])\'(?:\\.|[^\'\\\n])+\'', re.S
)


def code_only(text):
    """Replaces comments and literals with spaces, preserving line numbers."""
    return COMMENT_OR_LITERAL.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def sources(root, directories, suffixes):
    for directory in directories:
        for path in sorted((root / directory).rglob("*")):
            if path.suffix in suffixes and path.is_file():
                yield path.relative_to(root).as_posix(), path


def banned_words(root):
    for name, path in sources(root, DIRECTORIES, {".h", ".cc", ".def"}):
        code = None
        for what, pattern, directories, excepted in BANNED:
            if name.split("/")[0] not in directories or name.startswith(excepted):
                continue
            code = code if code is not None else code_only(path.read_text(errors="replace"))
            for match in re.finditer(pattern, code):
                line = code.count("\n", 0, match.start()) + 1
                yield f"{name}:{line}: {match[0].strip()!r} is {what}, which {name.split('/')[0]}/ does not use"


def built_sources(root):
    """Each .cc must be named by a meson.build of its directory or of one above it."""
    for name, path in sources(root, DIRECTORIES, {".cc"}):
        build_files = filter(
            pathlib.Path.exists, (root / above / "meson.build" for above in pathlib.Path(name).parents)
        )
        listed = str(path).removesuffix("_fuzz.cc")  # a fuzz target is listed by its name
        if not any(f"'{os.path.relpath(listed, file.parent)}'" in file.read_text() for file in build_files):
            yield f"{name}: no meson.build names it"


def walk(root):
    """Yields every file of the tree except build output and caches."""
    for path in sorted(root.iterdir()):
        if path.name.startswith((".git", "build", ".cache", "__pycache__")) and path.name != ".gitignore":
            continue
        if path.is_file():
            yield path
        elif path.is_dir() and path.name != "shared":
            yield from (
                found
                for found in sorted(path.rglob("*"))
                if found.is_file() and "__pycache__" not in found.parts and "bin" not in found.parts
            )


def one_version(root):
    """Files that are used without Meson repeat the version of meson.build."""
    project = root / "meson.build"
    found = project.exists() and re.search(r"^project\(.*? version: '([^']+)'", project.read_text())
    if not found:
        return
    version = found[1]
    macros = zip(("MAJOR", "MINOR", "PATCH"), re.split(r"[.-]", version))
    for name, text in {
        "CHANGELOG.md": f"## {version}\n",
        "README.md": f"version {version}",
        "debian/changelog": f"starling ({version.replace('-', '~')})",
        "docs/guides/deployments.md": f"starling:{version}",
        "docs/guides/kubernetes.md": f"starling:{version}",
        "docs/examples/kubernetes/Chart.yaml": f"version: {version}\nappVersion: {version}\n",
        "lib/include/starling/base.h": "".join(
            f"#define STARLING_VERSION_{part} {number}\n" for part, number in macros
        ),
        "lib/python/pyproject.toml": f'version = "{version}"',
        "lib/python/starling/_native.py": "VERSION_MINOR = {}, {}\n".format(*version.split(".")),
    }.items():
        if text not in (root / name).read_text():
            yield f"{name}: the version differs from meson.build; expected {text!r}"


def main():
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[2]).resolve()
    bad = 0
    for rule in (banned_words, built_sources, one_version):
        for violation in rule(root):
            print(violation)
            bad += 1
    if bad:
        print(f"{bad} violations")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
