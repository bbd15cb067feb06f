#!/usr/bin/env python3
"""Checks that references in the documentation and in comments resolve.

    scripts/checks/pages.py [ROOT]     prints one line per broken reference and exits with status 1

It checks:
  * sections of docs/protocol, in comments and pages: `protocol/memberlist section 10.2`, `protocol/serf sections 8 and 9`, and a
    bare `section 10.2`, which refers to a document cited in the same file, if there is one;
  * paths from the root of the tree, in comments and in the code spans, code blocks and links of pages; `*` and `{h,cc}` work as in a shell;
  * file names and identifiers in the code spans of pages: `shard.h`, `Shard::poll`, `budget_of()`, `packet_bytes`;
  * `core/engine/shard.h: poll`: the file must contain the identifier;
  * test names: `Suite.Name`, `Suite.*`;
  * code blocks that begin with `// FILE`: the rest must appear verbatim in that file;
  * tables: every row must have as many cells as the header; write a bar inside a cell as `\\|`;
  * link anchors, which must match a heading; every heading in docs/decisions must be linked from its index.
"""
import functools
import pathlib
import re
import sys

SOURCES = {".h", ".cc", ".def", ".py", ".build", ".go"}
# Top-level directories that a build or a checkout may create.
IGNORED_DIRECTORIES = re.compile(r"\.|build|shared$|__pycache__$")
OWN_TEST = "tests/lint/pages_test.py"  # contains broken references on purpose
PROTOCOLS = ["memberlist", "serf"]

GAP = r"(?:\s+(?:(?://|#)\s+)?)"  # whitespace, including a line break inside a comment
NUMBER = r"\d+(?:\.\d+)*(?: step \d+)?"
NUMBERS = rf"({NUMBER}(?:(?:,|-|,?{GAP}(?:and|to|or)){GAP}?{NUMBER})*)"
SECTION = re.compile(
    rf"(?:protocol/({'|'.join(PROTOCOLS)})(?:\.md)?,?{GAP}(?:sections?{GAP})?|(RFC \d+,?{GAP})?\b[Ss]ections?{GAP}|§){NUMBERS}"
)

# Identifiers that appear in pages but not in the code, with the reason.
FOREIGN_NAMES = {
    "functions_and_variables": "a naming example in STYLE.md",
    "private_members_": "a naming example in STYLE.md",
}


def walk(root):
    for path in sorted(root.iterdir()):
        if path.is_file():
            yield path
        elif path.is_dir() and not path.is_symlink() and not IGNORED_DIRECTORIES.match(path.name):
            yield from (
                found for found in sorted(path.rglob("*")) if found.is_file() and "__pycache__" not in found.parts
            )


def slug(heading):
    """Returns the anchor of a Markdown heading."""
    return re.sub(r"\s", "-", re.sub(r"[^\w\s-]", "", heading.strip().lower()))


class Tree:
    def __init__(self, root):
        self.root = root
        self.texts = {
            path.relative_to(root).as_posix(): path.read_text(errors="replace")
            for path in walk(root)
            if path.suffix in SOURCES | {".md"} or path.parent.name == "scripts"
        }
        self.texts.pop(OWN_TEST, None)
        self.file_names = {path.name for path in walk(root)}
        tops = sorted(
            path.name for path in root.iterdir() if path.is_dir() and not IGNORED_DIRECTORIES.match(path.name)
        )
        self.path = re.compile(rf"(?<![\w/.~$:-])(?:{'|'.join(map(re.escape, tops)) or '(?!)'})/[\w./*{{}},-]*[\w*}}/]")
        self.sections = {
            name: set(
                re.findall(r"^#+ (\d+(?:\.\d+)*)\.? ", self.texts.get(f"docs/protocol/{name}.md", ""), re.MULTILINE)
            )
            for name in PROTOCOLS
        }

    @functools.cached_property
    def words(self):
        """The set of all words in the sources."""
        return {
            word for name, text in self.texts.items() if not name.endswith(".md") for word in re.findall(r"\w+", text)
        }

    @functools.cached_property
    def tests(self):
        """The GoogleTest names, as `Suite.Name` and `Suite.*`."""
        found = {
            match
            for text in self.texts.values()
            for match in re.findall(r"^TEST\w*\((\w+),\s*(\w+)\)", text, re.MULTILINE)
        }
        return {f"{suite}.{name}" for suite, name in found} | {f"{suite}.*" for suite, _ in found}

    @functools.cached_property
    def long_words(self):
        return "\n".join(word for word in self.words if "_" in word)

    def has_name(self, name):
        """Whether the sources contain `name`. A name with underscores may be part of a longer one; a final _N is ignored."""
        # The agent derives these metric names from the names of its counters.
        if (metric := re.fullmatch(r"starling_(\w+)_total|starling_(\w+_seconds)", name)) and (
            metric[1] or metric[2]
        ) in self.words:
            return True
        return (
            name in self.words or name in FOREIGN_NAMES or ("_" in name and name.removesuffix("_N") in self.long_words)
        )

    @functools.lru_cache(maxsize=None)
    def exists(self, path):
        braces = re.search(r"\{([^{}]*)\}", path)
        if braces:
            return all(
                self.exists(path[: braces.start()] + choice + path[braces.end() :]) for choice in braces[1].split(",")
            )
        if "/bin/" in path or "NAME" in path:  # generated by a script, or a placeholder
            return True
        if any(self.root.glob(path)) or any(self.root.glob(path + ".*")):  # a module may be named without its extension
            return True
        directory, _, program = path.rpartition("/")
        return f"executable('{program}'" in self.texts.get(f"{directory}/meson.build", "")


def sections(tree, name, text):
    """Yields (offset, error) for each reference to a missing protocol section."""
    own = re.fullmatch(r"docs/protocol/(\w+)\.md", name)
    cited = [own[1]] if own else [match[1] for match in SECTION.finditer(text) if match[1]] or PROTOCOLS
    for match in SECTION.finditer(text):
        if match[2]:
            continue
        documents = [match[1]] if match[1] else cited
        for number in re.findall(NUMBER, match[3]):
            number = number.split()[0]
            if not any(number in tree.sections[document] for document in documents):
                yield match.start(), f"docs/protocol/{' or '.join(sorted(set(documents)))} has no section {number}"


def paths(tree, text, start=0):
    for match in tree.path.finditer(text):
        if not tree.exists(match[0]):
            yield start + match.start(), f"no such path: {match[0]}"


def comments(text, suffix):
    marker = "//" if suffix in {".h", ".cc", ".def", ".go"} else "#"
    return re.finditer(rf"(?:^|\s){marker} .*", text)


def span(tree, code):
    """Returns the error for a code span of a page, or an empty string."""
    location = re.fullmatch(r"([\w./-]+\.\w+): ([\w:~, ]+)(?:\(\))?", code)
    if location and "/" in location[1]:
        known = set(re.findall(r"\w+", tree.texts.get(location[1], "")))
        for word in re.findall(r"\w+", location[2]):
            if word not in known:
                return f"{location[1]} does not contain {word}"
    elif re.fullmatch(r"[a-zA-Z][\w-]*\.(h|cc|def|py|md)", code):
        return "" if code in tree.file_names else f"no such file: {code}"
    elif re.fullmatch(r"[A-Z]\w*[a-z]\w*\.(\w+|\*)", code):
        return "" if code in tree.tests else f"no such test: {code}"
    elif re.fullmatch(r"(\w+::)+~?\w+(\(\))?|\w+\(\)|[a-z]\w*_\w+", code) and not code.startswith("std::"):
        for word in re.findall(r"\w+", code):
            if not tree.has_name(word):
                return f"no such identifier: {word}"
    return ""


def anchors(text):
    return {slug(heading) for heading in re.findall(r"^#+ (.*)", text, re.MULTILINE)}


def tables(text):
    """Yields (offset, error) for each row whose cell count differs from that of its table's first row."""
    expected = None
    for match in re.finditer(r".*\n?", text):
        bars = len(re.findall(r"(?<!\\)\|", match[0])) if match[0].startswith("|") else None
        if bars and expected and bars != expected:
            yield match.start(), f"table row has {bars - 1} cells, expected {expected - 1}"
        expected = bars and (expected or bars)


def page(tree, name, text):
    fences = [match.span() for match in re.finditer(r"^ *```.*?^ *```", text, re.MULTILINE | re.DOTALL)]
    for start, end in fences:
        yield from paths(tree, text[start:end], start)
        quoted = re.match(r"```\w*\n// (\S+/\S+)\n(.*)```", text[start:end], re.DOTALL)
        if quoted and quoted[2] not in tree.texts.get(quoted[1], ""):
            yield start, f"{quoted[1]} does not contain the quoted lines"
    for start, end in fences:
        text = text[:start] + re.sub(r"[^\n]", " ", text[start:end]) + text[end:]
    yield from tables(text)
    for match in re.finditer(r"`([^`\n]+)`", text):
        yield from paths(tree, match[1], match.start(1))
        # The protocol documents refer to identifiers in other programs.
        error = "" if name.startswith("docs/protocol/") else span(tree, match[1])
        if error:
            yield match.start(), error
    for match in re.finditer(r"\]\(([^)\s]*)\)", text):
        target, _, anchor = match[1].partition("#")
        if ":" in target:
            continue
        file = (tree.root / name).parent / target if target else tree.root / name
        if not file.exists():
            yield match.start(), f"broken link: {match[1]}"
        elif anchor and anchor not in anchors(file.read_text()):
            yield match.start(), f"{match[1]}: no such heading"


def index(tree):
    """Yields (file, offset, error) for each decision that is missing from the index."""
    links = tree.texts.get("docs/decisions/README.md", "")
    for name, text in tree.texts.items():
        if name.startswith("docs/decisions/") and not name.endswith("README.md"):
            for match in re.finditer(r"^## (.*)", text, re.MULTILINE):
                if f"({name.split('/')[-1]}#{slug(match[1])})" not in links:
                    yield name, match.start(), "docs/decisions/README.md has no link to this heading"


def main():
    tree = Tree(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[2]).resolve())
    bad = 0
    missing = list(index(tree))
    for name, text in tree.texts.items():
        found = list(sections(tree, name, text)) + [(offset, error) for file, offset, error in missing if file == name]
        if name.endswith(".md"):
            found += page(tree, name, text)
        else:
            for comment in comments(text, pathlib.PurePath(name).suffix):
                found += paths(tree, comment[0], comment.start())
        for offset, error in sorted(found):
            print(f"{name}:{text.count(chr(10), 0, offset) + 1}: {error}")
            bad += 1
    if bad:
        print(f"{bad} broken references")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
