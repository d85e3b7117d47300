"""Checks what `.ci/run changed` selects for files of this repository."""

import unittest

from affected import TIDY, read_tree

# A changed path, checks that it must select, and checks that it must not.
CASES = [
    ("crates/query/promql/src/lib.rs", "format rustdoc build tests real test:ouro-promql test:ouro-fuzz test:ouro-tests", "test:ouro-model"),
    ("crates/query/eval/tests/tables/format.rs", f"test:ouro-eval test:ouro-logql {TIDY}", "real test:ouro-tests"),
    ("crates/agent/source_fixture/src/lib.rs", "test:ouro-agent-sources", "real test:ouro"),
    ("tests/fuzz/src/lib.rs", f"test:ouro-fuzz {TIDY}", "real test:ouro-tests"),
    ("tests/tests/cluster/access_routes.rs", "test:ouro-tests hostile_tenant", "real"),
    ("tests/real/senders/nginx.py", "python build nginx", "tests otlp"),
    ("tests/real/queries/streamed.py", "promql failover hostile_tenant", "nginx"),
    ("tests/real/stores/minio.py", "object_stores kubernetes_chart", "web"),
    ("tests/real/web/pages.py", "web web_build", "javascript"),
    ("tests/real/stores/full_bucket.py", "full_bucket", "needs object_stores"),
    ("tests/conftest.py", "python javascript build real", "tests"),
    ("tests/real/harness.py", "conformance helm web", "tests"),
    ("tests/released/saved.jsonl", "build tests test:ouro-tests/cluster", "real rustdoc"),
    ("loadtest/logs/scan.py", "python", "build"),
    ("crates/web/ui/index.html", "javascript web", "tests"),
    ("helm/ouro/values.yaml", "helm kubernetes kubernetes_chart", "web"),
    ("helm/ouro/examples/cabotage.yaml", "helm installation", "web"),
    ("tests/real/installation/visitors.py", "python build installation", "tests nginx"),
    ("docs/runbook.md", f"helm {TIDY} test:ouro-agent", "real test:ouro-tests"),
    ("docs/get-started/tutorial.md", "build tutorial", "real"),
    ("docs/guides/sending.md", "build guides javascript", "helm"),
    ("docs/guides/agent-on-kubernetes.md", "guides helm", "real"),
]
UNKNOWN_PATHS = ["Cargo.lock", "crates/base/model/Cargo.toml", "crates/gone/src/lib.rs", ".ci/run", "tests/real/service/app.py", "new"]


class SelectionTest(unittest.TestCase):
    tree = read_tree()

    def test_known_paths(self) -> None:
        for path, wanted, unwanted in CASES:
            with self.subTest(path):
                self.assertEqual(self.tree.select_checks([path]) & {*wanted.split(), *unwanted.split()}, set(wanted.split()))

    def test_an_unknown_path_selects_all(self) -> None:
        for path in UNKNOWN_PATHS:
            self.assertEqual(self.tree.select_checks(["README.md", path]), {"all"}, path)

    def test_no_change_selects_nothing(self) -> None:
        self.assertEqual(self.tree.select_checks([]), set())


if __name__ == "__main__":
    unittest.main()
