#!/usr/bin/env python3
"""Embeds the web page in a C++ source file, with a Content-Security-Policy that allows only its own script and style.

embed.py PAGE.html OUT.cc
"""
import base64
import hashlib
import pathlib
import re
import sys

# Names and tags are untrusted. Allow only the page's own script, requests only to the agent, and no HTML built from
# strings.
POLICY = (
    "default-src 'none'; connect-src 'self'; img-src data:; script-src {script}; style-src {style}; "
    "require-trusted-types-for 'script'; trusted-types 'none'; form-action 'none'; frame-ancestors 'none'; base-uri 'none'"
)


def policy(page):
    """Returns the page's Content-Security-Policy."""

    def hashed(tag):
        (inside,) = re.findall(f"<{tag}>(.*?)</{tag}>", page, re.DOTALL)
        return "'sha256-" + base64.b64encode(hashlib.sha256(inside.encode()).digest()).decode() + "'"

    return POLICY.format(script=hashed("script"), style=hashed("style"))


def source(page):
    """Returns C++ source that defines the page and its policy."""
    # The page exceeds the 64 KiB that the standard guarantees for a literal. GCC and Clang have no such limit.
    return (
        '#include "agent/api/web/page.h"\n\n#pragma GCC diagnostic ignored "-Woverlength-strings"\n\n'
        "namespace starling::agent {\n\n"
        f'const std::string_view page_html = R"~page~({page})~page~";\n'
        f'const std::string_view page_policy = "{policy(page)}";\n\n}}  // namespace starling::agent\n'
    ).encode()


if __name__ == "__main__":
    pathlib.Path(sys.argv[2]).write_bytes(source(pathlib.Path(sys.argv[1]).read_text(encoding="utf-8")))
