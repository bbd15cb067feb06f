#!/usr/bin/env python3
"""What pages and comments name exists.

    scripts/checks/pages.py [ROOT]     exit 1 and one line per name that leads nowhere

Looked at are
  * sections of docs/protocol, in comments and pages: `protocol/memberlist section 10.2`, `protocol/serf sections 8 and 9`, and `section 10.2`
    alone, which means a document that the same file names, if it names one;
  * paths from the root of the tree, in comments and in the code spans, code blocks and links of pages; `*` and `{h,cc}` work as in a shell;
  * files without a directory, and names of the code, in the code spans of pages: `shard.h`, `Shard::poll`, `budget_of()`, `packet_bytes`;
  * `core/engine/shard.h: poll`: that this file has this name;
  * tests: `Suite.Name`, `Suite.*`;
  * code blocks that begin with `// FILE`: the rest stands in that file, word by word;
  * tables: a row with more cells than its head loses them; a bar inside a cell is written `\\|`;
  * headings that links lead to; and every heading of docs/decisions has a link in its index.
"""
import functools
import pathlib
import re
import sys

SOURCES = {".h", ".cc", ".def", ".py", ".build", ".go"}
# What a build or a checkout may leave at the root.
NOT_OURS = re.compile(r"\.|build|shared$|__pycache__$")
THIS_CHECKS_TEST = "tests/lint/pages_test.py"  # full of names that lead nowhere
PROTOCOLS = ["memberlist", "serf"]

GAP = r"(?:\s+(?:(?://|#)\s+)?)"  # also from one line of a comment to the next
NUMBER = r"\d+(?:\.\d+)*(?: step \d+)?"
NUMBERS = rf"({NUMBER}(?:(?:,|-|,?{GAP}(?:and|to|or)){GAP}?{NUMBER})*)"
SECTION = re.compile(rf"(?:protocol/({'|'.join(PROTOCOLS)})(?:\.md)?,?{GAP}(?:sections?{GAP})?|(RFC \d+,?{GAP})?\b[Ss]ections?{GAP}|§){NUMBERS}")

# Names that pages use and the code does not have, and why that is right.
FOREIGN_NAMES = {
    "functions_and_variables": "STYLE.md shows how names are written",
    "private_members_": "the same",
}


def walk(root):
    for path in sorted(root.iterdir()):
        if path.is_file():
            yield path
        elif path.is_dir() and not path.is_symlink() and not NOT_OURS.match(path.name):
            yield from (found for found in sorted(path.rglob("*")) if found.is_file() and "__pycache__" not in found.parts)


def slug(heading):
    """The anchor that a heading gets."""
    return re.sub(r"\s", "-", re.sub(r"[^\w\s-]", "", heading.strip().lower()))


class Tree:
    def __init__(self, root):
        self.root = root
        self.texts = {path.relative_to(root).as_posix(): path.read_text(errors="replace") for path in walk(root)
                      if path.suffix in SOURCES | {".md"} or path.parent.name == "scripts"}
        self.texts.pop(THIS_CHECKS_TEST, None)
        self.file_names = {path.name for path in walk(root)}
        tops = sorted(path.name for path in root.iterdir() if path.is_dir() and not NOT_OURS.match(path.name))
        self.path = re.compile(rf"(?<![\w/.~$:-])(?:{'|'.join(map(re.escape, tops)) or '(?!)'})/[\w./*{{}},-]*[\w*}}/]")
        self.sections = {name: set(re.findall(r"^#+ (\d+(?:\.\d+)*)\.? ", self.texts.get(f"docs/protocol/{name}.md", ""), re.MULTILINE))
                         for name in PROTOCOLS}

    @functools.cached_property
    def words(self):
        """Every word of the sources."""
        return {word for name, text in self.texts.items() if not name.endswith(".md") for word in re.findall(r"\w+", text)}

    @functools.cached_property
    def tests(self):
        """Names of GoogleTest, `Suite.Name` and `Suite.*`."""
        found = {match for text in self.texts.values() for match in re.findall(r"^TEST\w*\((\w+),\s*(\w+)\)", text, re.MULTILINE)}
        return {f"{suite}.{name}" for suite, name in found} | {f"{suite}.*" for suite, _ in found}

    @functools.cached_property
    def long_words(self):
        return "\n".join(word for word in self.words if "_" in word)

    def has_name(self, name):
        """A name with underscores may be part of a longer one, and its N any number."""
        return name in self.words or name in FOREIGN_NAMES or ("_" in name and name.removesuffix("_N") in self.long_words)

    @functools.lru_cache(maxsize=None)
    def exists(self, path):
        braces = re.search(r"\{([^{}]*)\}", path)
        if braces:
            return all(self.exists(path[:braces.start()] + choice + path[braces.end():]) for choice in braces[1].split(","))
        if "/bin/" in path or "NAME" in path:  # what a script of the tree builds there; any name
            return True
        if any(self.root.glob(path)) or any(self.root.glob(path + ".*")):  # a noun is named without its ending
            return True
        directory, _, program = path.rpartition("/")
        return f"executable('{program}'" in self.texts.get(f"{directory}/meson.build", "")


def sections(tree, name, text):
    """Yields (offset, complaint)."""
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
            yield start + match.start(), f"there is no {match[0]}"


def comments(text, suffix):
    mark = "//" if suffix in {".h", ".cc", ".def", ".go"} else "#"
    return re.finditer(rf"(?:^|\s){mark} .*", text)


def span(tree, code):
    """What is wrong with the code span of a page, or nothing."""
    place = re.fullmatch(r"([\w./-]+\.\w+): ([\w:~, ]+)(?:\(\))?", code)
    if place and "/" in place[1]:
        known = set(re.findall(r"\w+", tree.texts.get(place[1], "")))
        for word in re.findall(r"\w+", place[2]):
            if word not in known:
                return f"{place[1]} has no {word}"
    elif re.fullmatch(r"[a-zA-Z][\w-]*\.(h|cc|def|py|md)", code):
        return "" if code in tree.file_names else f"there is no file {code}"
    elif re.fullmatch(r"[A-Z]\w*[a-z]\w*\.(\w+|\*)", code):
        return "" if code in tree.tests else f"there is no test {code}"
    elif re.fullmatch(r"(\w+::)+~?\w+(\(\))?|\w+\(\)|[a-z]\w*_\w+", code) and not code.startswith("std::"):
        for word in re.findall(r"\w+", code):
            if not tree.has_name(word):
                return f"the code has no {word}"
    return ""


def anchors(text):
    return {slug(heading) for heading in re.findall(r"^#+ (.*)", text, re.MULTILINE)}


def tables(text):
    """Yields (offset, complaint) for rows that have another number of cells than the first of their table."""
    wanted = None
    for match in re.finditer(r".*\n?", text):
        bars = len(re.findall(r"(?<!\\)\|", match[0])) if match[0].startswith("|") else None
        if bars and wanted and bars != wanted:
            yield match.start(), f"this row has {bars - 1} cells, its table {wanted - 1}"
        wanted = bars and (wanted or bars)


def page(tree, name, text):
    fences = [match.span() for match in re.finditer(r"^ *```.*?^ *```", text, re.MULTILINE | re.DOTALL)]
    for start, end in fences:
        yield from paths(tree, text[start:end], start)
        quoted = re.match(r"```\w*\n// (\S+/\S+)\n(.*)```", text[start:end], re.DOTALL)
        if quoted and quoted[2] not in tree.texts.get(quoted[1], ""):
            yield start, f"{quoted[1]} has no such lines"
    for start, end in fences:
        text = text[:start] + re.sub(r"[^\n]", " ", text[start:end]) + text[end:]
    yield from tables(text)
    for match in re.finditer(r"`([^`\n]+)`", text):
        yield from paths(tree, match[1], match.start(1))
        # The protocols speak of names in other programs.
        complaint = "" if name.startswith("docs/protocol/") else span(tree, match[1])
        if complaint:
            yield match.start(), complaint
    for match in re.finditer(r"\]\(([^)\s]*)\)", text):
        target, _, anchor = match[1].partition("#")
        if ":" in target:
            continue
        file = (tree.root / name).parent / target if target else tree.root / name
        if not file.exists():
            yield match.start(), f"the link {match[1]} leads nowhere"
        elif anchor and anchor not in anchors(file.read_text()):
            yield match.start(), f"{match[1]}: no such heading"


def index(tree):
    """Yields (file, offset, complaint) for each decision that the index lacks."""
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
        found = list(sections(tree, name, text)) + [(offset, complaint) for file, offset, complaint in missing if file == name]
        if name.endswith(".md"):
            found += page(tree, name, text)
        else:
            for comment in comments(text, pathlib.PurePath(name).suffix):
                found += paths(tree, comment[0], comment.start())
        for offset, complaint in sorted(found):
            print(f"{name}:{text.count(chr(10), 0, offset) + 1}: {complaint}")
            bad += 1
    if bad:
        print(f"{bad} names lead nowhere")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
