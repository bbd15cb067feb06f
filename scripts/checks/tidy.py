#!/usr/bin/env python3
"""Checks the rules of STYLE.md other than formatting, include direction and wording.

    scripts/checks/tidy.py [ROOT]     prints one line per violation and exits with status 1
"""
import pathlib
import re
import sys

SOURCE_DIRECTORIES = ["wire", "core", "capi", "io", "fleet", "kv", "member", "order", "sim", "agent", "tools"]
OTHER_DIRECTORIES = ["tests", "bench", "examples"]
TEXT_SUFFIXES = {".h", ".cc", ".def", ".py", ".md", ".build", ".txt", ".json", ".go", ".sh", ".yml", ""}
TAB_SUFFIXES = {".go"}

# Description, pattern (matched outside comments and literals), directories where it is banned, exempt paths with reasons.
BANNED = [
    ("a clock", r"\b(steady_clock|system_clock|high_resolution_clock|clock_gettime|gettimeofday)\b",
     ["wire", "core", "sim", "fleet", "kv", "member", "order"], {}),
    ("a thread", r"\bstd::j?thread\b|\bpthread_create\b", ["wire", "core", "sim", "fleet", "kv", "member"], {}),
    ("a lock", r"\bstd::(recursive_|shared_|timed_)?mutex\b|\bstd::(lock_guard|unique_lock|scoped_lock|condition_variable)\b",
     ["wire", "core", "sim", "fleet", "kv", "member"], {}),
    ("an exception", r"\b(throw|try|catch)\b", ["wire", "core", "io", "sim", "fleet", "kv", "member"], {}),
    ("unseeded randomness", r"\b(s?rand|random)\s*\(|\brandom_device\b", ["wire", "core", "sim", "fleet", "kv", "member"], {}),
    ("console output", r"\b(v?f?printf|puts|fputs|perror)\s*\(|\bstd::(cout|cerr|clog)\b", ["wire", "core", "io", "sim", "fleet", "kv", "member"],
     {"wire/base/check.cc": "prints the failed check before it aborts",
      "sim/main.cc": "a command-line program"}),
    ("an allocation by hand", r"(?<!operator )\bnew\s+[A-Za-z_:]|\b(malloc|calloc|realloc)\s*\(", ["wire", "core"], {}),
    ("a DPDK name", r"\brte_\w+", ["wire", "core", "io", "fleet", "kv", "member", "order", "sim", "agent", "tools", "tests", "bench"],
     {"io/dpdk/": "the DPDK transport", "tests/io/dpdk/": "tests of the DPDK transport", "bench/": "DPDK benchmarks"}),
]

COMMENT_OR_LITERAL = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])\'(?:\\.|[^\'\\\n])+\'', re.S)


def code_only(text):
    """Replaces comments and literals with spaces, preserving line numbers."""
    return COMMENT_OR_LITERAL.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def sources(root, directories, suffixes):
    for directory in directories:
        for path in sorted((root / directory).rglob("*")):
            if path.suffix in suffixes and path.is_file():
                yield path.relative_to(root).as_posix(), path


def banned_words(root):
    for name, path in sources(root, SOURCE_DIRECTORIES + OTHER_DIRECTORIES, {".h", ".cc", ".def"}):
        code = None
        for what, pattern, directories, excepted in BANNED:
            if name.split("/")[0] not in directories or any(name.startswith(prefix) for prefix in excepted):
                continue
            code = code if code is not None else code_only(path.read_text(errors="replace"))
            for match in re.finditer(pattern, code):
                line = code.count("\n", 0, match.start()) + 1
                yield f"{name}:{line}: {match[0].strip()!r} is {what}, which {name.split('/')[0]}/ does not use"


def built_sources(root):
    """Each .cc must be named by a meson.build of its directory or of one above it."""
    for name, path in sources(root, SOURCE_DIRECTORIES + OTHER_DIRECTORIES, {".cc"}):
        named = False
        directory = path.parent
        while not named:
            build_file = directory / "meson.build"
            if build_file.exists():
                text = build_file.read_text()
                inside = path.relative_to(directory).as_posix()
                # A loop over bare names: ['a', 'b'] with name + '_test.cc' or '@0@_test.cc'.
                stem = inside[:-len(".cc")]
                endings = [ending for ending in ("_test", "_fuzz", "_bench", "") if stem.endswith(ending)]
                named = f"'{inside}'" in text or any(
                    re.search(r"'" + re.escape(stem[:len(stem) - len(ending)]) + r"'", text)
                    and re.search(r"(@0@|'){}\.cc'".format(ending), text) for ending in endings)
            if directory == root:
                break
            directory = directory.parent
        if not named:
            yield f"{name}: no meson.build names it"


def walk(root):
    """Yields every file of the tree except build output and caches."""
    for path in sorted(root.iterdir()):
        if path.name.startswith((".git", "build", ".cache", "__pycache__")) and path.name != ".gitignore":
            continue
        if path.is_file():
            yield path
        elif path.is_dir() and path.name != "shared":
            yield from (found for found in sorted(path.rglob("*"))
                        if found.is_file() and "__pycache__" not in found.parts and "bin" not in found.parts)


def clean_text(root):
    for path in walk(root):
        if path.suffix not in TEXT_SUFFIXES:
            continue
        name = path.relative_to(root).as_posix()
        data = path.read_bytes()
        allowed = {9, 10} if path.suffix in TAB_SUFFIXES or name == "debian/rules" else {10}  # make requires tabs
        for number, line in enumerate(data.split(b"\n"), 1):
            for byte in line:
                if (byte < 32 and byte not in allowed) or byte == 127:
                    yield f"{name}:{number}: control character 0x{byte:02x}"
                    break


def one_title(root):
    for path in walk(root):
        if path.suffix != ".md":
            continue
        titles, fenced = 0, False
        for line in path.read_text(errors="replace").splitlines():
            if line.startswith("```"):
                fenced = not fenced
            titles += not fenced and line.startswith("# ")
        if titles != 1:
            yield f"{path.relative_to(root).as_posix()}: {titles} level-1 titles, not one"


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
        "docs/guides/edge.md": f"starling:{version}",
        "docs/guides/kubernetes.md": f"starling:{version}",
        "docs/examples/kubernetes/Chart.yaml": f"version: {version}\nappVersion: {version}\n",
        "lib/include/starling/base.h": "".join(f"#define STARLING_VERSION_{part} {number}\n" for part, number in macros),
        "lib/python/pyproject.toml": f'version = "{version}"',
        "lib/python/starling/_native.py": "VERSION_MINOR = {}, {}\n".format(*version.split(".")),
    }.items():
        if text not in (root / name).read_text():
            yield f"{name}: the version differs from meson.build; expected {text!r}"


def main():
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[2]).resolve()
    bad = 0
    for rule in (banned_words, built_sources, clean_text, one_title, one_version):
        for violation in rule(root):
            print(violation)
            bad += 1
    if bad:
        print(f"{bad} violations")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
