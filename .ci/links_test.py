"""Checks which problems `links.py` finds in a small repository."""

import unittest

from links import INDEX, find_problems

FILES = {
    INDEX: "[Guide](guides/a.md)",
    "docs/guides/a.md": "# What's `new_here`?\n## Twice\n## Twice\n## A [link](#twice)\n```sh\n# comment\n```\n![A](../a.png)",
    "docs/a.png": "",
    "src/rows.rs": "fn rows_survive() {}",
}
# A file that is added or replaced, its text, and a part of the only problem.
CASES = [
    ("b.md", "[a](docs/guides/a.md#whats-new_here) [b](docs/guides/a.md#twice-1) [c](docs/guides/a.md#a-link)", None),
    ("b.md", "[folder](docs/guides/) [web](https://example.org/docs/gone.md)", None),
    ("b.md", "`sum[5m](x)`\n1. Step\n   ```\n   [a](gone)\n\n   ```", None),
    ("b.md", "```\n\n```\n[two\n`lines`](gone.md)", "b.md:5: gone.md does not exist"),
    ("b.md", '![a](gone.png "title")', "gone.png does not exist"),
    ("b.md", '<img alt="a" src="gone.png">', "gone.png does not exist"),
    ("b.md", "[name]: gone.md", "gone.md does not exist"),
    ("b.md", "[a](#gone)", "b.md has no heading #gone"),
    ("b.md", "[a](docs/guides/a.md#comment)", "no heading #comment"),
    ("b.md", "[a](docs/guides/a.md#twice-2)", "no heading #twice-2"),
    ("b.md", "[`rows_survive`](src/rows.rs) [`rows`](src/rows.rs) [other](src/rows.rs)", None),
    ("b.md", "\n[`survive`](src/rows.rs)", "b.md:2: src/rows.rs has no survive"),
    ("b.md", "[`rows_survive`](src/gone.rs)", "src/gone.rs does not exist"),
    ("b.rs", "// See docs/guides/a.md#twice. Prometheus has tsdb/docs/chunks.md. calls[0](x)", None),
    ("b.rs", 'docs: "docs/guides/a.md#gone"', "no heading #gone"),
    ("b.service", "Documentation=file:///usr/share/doc/ouro/docs/gone.md", "docs/gone.md does not exist"),
    ("docs/b.md", "[itself](b.md)", "docs/b.md: is not reachable"),
    ("docs/guides/a.md", "", "docs/a.png: is not reachable"),
]


class LinksTest(unittest.TestCase):
    def test_problems(self) -> None:
        for path, text, expected in CASES:
            with self.subTest(text):
                problems = find_problems(FILES | {path: text})
                self.assertEqual(len(problems), 1 if expected else 0, problems)
                self.assertIn(expected or "", "".join(problems))


if __name__ == "__main__":
    unittest.main()
