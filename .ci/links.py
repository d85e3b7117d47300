#!/usr/bin/env python3
"""Checks the links within this repository: `.ci/links.py [PATH...]` prints the problems of the files under these paths.

Links and images in Markdown must lead to a file, and their anchors to a heading. The same holds for pages of the manual
that other files name. Every page and picture of the manual must be reachable from its index.
A link whose text is a name in code font, and which leads to Rust or Python, must name that file or something in it.
"""

import posixpath
import re
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from urllib.parse import unquote

from affected import ROOT, find_reachable, run

INDEX = "docs/README.md"
# Its links are broken on purpose.
OWN_TEST = ".ci/links_test.py"

FENCED_CODE = re.compile(r"(?ms)^[ >]*(`{3,}|~{3,}).*?^[ >]*\1")
INLINE_CODE = re.compile(r"(`+)(?:.|\n(?!\n))+?\1")
# Inline links and images, definitions of references, and HTML.
LINK = re.compile(r"""(?m)(?:\]\(<?|^\[[^\]^]+\]: +|<(?:a|img|source)\b[^>]*?\b(?:href|src|srcset)=")([^\s)">]+)""")
NAMED_CODE = re.compile(r"\[`(\w+)`\]\(([^\s)#:]+\.(?:rs|py))\)")
# A folder before `docs` means another project's manual, unless it is `..` or the folder of the Debian package.
NAMED_PAGE = re.compile(r"(?:(?<![\w/-])|\.\./|/doc/ouro/)(docs/[\w/-]+\.md(?:#[\w-]+)?)")


@dataclass
class Link:
    line: int
    # From the root of the repository.
    path: str
    anchor: str


def blank_out(pattern: re.Pattern[str], text: str) -> str:
    """Removes the matches, but keeps the numbers of lines."""
    return pattern.sub(lambda found: " " + "\n" * found[0].count("\n"), text)


def find_anchors(page: str) -> set[str]:
    """Returns the anchors as GitHub makes them."""
    prose = blank_out(FENCED_CODE, page)
    anchors = set(re.findall(r'<a (?:id|name)="([^"]+)"', prose))

    seen: Counter[str] = Counter()
    for heading in re.findall(r"(?m)^#{1,6} +(.*\S)", prose):
        anchor = re.sub(r"\]\(.*?\)|[^\w -]", "", heading).lower().replace(" ", "-")
        anchors.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
        seen[anchor] += 1
    return anchors


def find_markdown_links(source: str, text: str) -> Iterator[Link]:
    if not source.endswith(".md"):
        return

    prose = blank_out(INLINE_CODE, blank_out(FENCED_CODE, text))
    for found in LINK.finditer(prose):
        if not re.match(r"\w+:", found[1]):
            relative, _, anchor = unquote(found[1]).partition("#")
            path = posixpath.normpath(posixpath.join(posixpath.dirname(source), relative)) if relative else source
            yield Link(prose.count("\n", 0, found.start()) + 1, path, anchor)


def find_named_pages(text: str) -> Iterator[Link]:
    for found in NAMED_PAGE.finditer(text):
        path, _, anchor = found[1].partition("#")
        yield Link(text.count("\n", 0, found.start()) + 1, path, anchor)


def find_broken_links(files: dict[str, str]) -> Iterator[str]:
    anchors = {path: find_anchors(text) for path, text in files.items() if path.endswith(".md")}
    for source, text in files.items():
        for link in [*find_markdown_links(source, text), *find_named_pages(text)]:
            if link.path not in files and not any(path.startswith(f"{link.path}/") for path in files):
                yield f"{source}:{link.line}: {link.path} does not exist"
            elif link.anchor and link.path in anchors and link.anchor not in anchors[link.path]:
                yield f"{source}:{link.line}: {link.path} has no heading #{link.anchor}"


def find_stale_names(files: dict[str, str]) -> Iterator[str]:
    for source in files:
        if not source.endswith(".md"):
            continue

        prose = blank_out(FENCED_CODE, files[source])
        for found in NAMED_CODE.finditer(prose):
            name, relative = found.groups()
            path = posixpath.normpath(posixpath.join(posixpath.dirname(source), relative))
            # A missing file is reported as a broken link.
            if path in files and not re.search(rf"\b{name}\b", f"{path} {files[path]}"):
                line = prose.count("\n", 0, found.start()) + 1
                yield f"{source}:{line}: {path} has no {name}"


def find_unreachable_files(files: dict[str, str]) -> Iterator[str]:
    reachable = find_reachable(INDEX, lambda path: (link.path for link in find_markdown_links(path, files.get(path, ""))))
    for path in files.keys() - reachable:
        if path.startswith("docs/"):
            yield f"{path}: is not reachable from {INDEX}"


def find_problems(files: dict[str, str]) -> list[str]:
    """Takes the texts of all files, by their paths."""
    return sorted({*find_broken_links(files), *find_stale_names(files), *find_unreachable_files(files)})


def read_files() -> dict[str, str]:
    """Returns an empty text for files that can have no links, and are no code."""
    paths = run("git", "ls-files", "--cached", "--others", "--exclude-standard").splitlines()
    naming = set(run("git", "grep", "--untracked", "-lIF", "docs/").splitlines())
    wanted = (naming | {path for path in paths if path.endswith((".md", ".rs", ".py"))}) - {OWN_TEST}
    existing = (path for path in paths if (ROOT / path).exists())
    return {path: (ROOT / path).read_text() if path in wanted else "" for path in existing}


def main(*paths: str) -> None:
    problems = [problem for problem in find_problems(read_files()) if problem.startswith(paths or "")]
    for problem in problems:
        print(problem)
    sys.exit(bool(problems))


if __name__ == "__main__":
    main(*sys.argv[1:])
