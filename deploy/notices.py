#!/usr/bin/env python3
"""Writes the licences of everything that the packages contain into a folder: `deploy/notices.py FOLDER`.

It fails if a text is missing. Those of the C libraries and the CA certificates come from Debian's packages. On other
systems, SYSTEM_NOTICES names a file with them.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
LICENCE_FILE = re.compile(r"(?i)((un)?licen[cs]e|copying|copyright|notice)(?!.*\.rs$)")
# These crates name a licence, but are published without its text. They get the standard one.
STANDARD_LICENCES = {
    "better_io": "Apache-2.0",
    "dtype_dispatch": "Apache-2.0",
    "fxhash": "Apache-2.0",
    "include_dir": "MIT",
    "maud": "Apache-2.0",
    "pco": "Apache-2.0",
    "pear": "Apache-2.0",
    "raft-proto": "Apache-2.0",
}
# These are published without a text too, but another crate of their repository has it.
LICENSED_WITH = {"alloc-stdlib": "alloc-no-stdlib", "tonic-prost": "tonic"}


def run(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def format_section(title: str, *paragraphs: str) -> str:
    return "\n\n".join([f"======== {title}", *paragraphs, ""])


def list_linked_crates() -> list[dict[str, Any]]:
    """Returns Cargo's metadata of the other projects' crates in the programs."""
    # `cargo metadata` alone would add what only the features of tests need.
    tree = run("cargo", "tree", "--locked", "--package=ouro", "--package=loadtest", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = set(re.findall(r"(?m)^(\S+) v(\S+)", tree))

    metadata = json.loads(run("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform=host-tuple"))
    return [crate for crate in metadata["packages"] if crate["source"] and (crate["name"], crate["version"]) in linked]


def read_licence_files(crate: dict[str, Any]) -> list[str]:
    """Files in subfolders belong to bundled code and data, such as zstd and jemalloc."""
    folder = Path(crate["manifest_path"]).parent
    files = sorted(path for path in folder.rglob("*") if LICENCE_FILE.match(path.name) and path.is_file())
    return [f"-------- {path.relative_to(folder)}\n\n{path.read_text(errors='replace')}" for path in files]


def describe_crate(crate: dict[str, Any], crates: dict[str, dict[str, Any]], standard_texts: Path) -> str:
    name = crate["name"]
    texts = read_licence_files(crates[LICENSED_WITH[name]] if name in LICENSED_WITH else crate)

    if not texts:
        licence = STANDARD_LICENCES.get(name)
        if licence is None or licence not in crate["license"]:
            sys.exit(f"the crate {name} has no licence file; check its terms, and add it to STANDARD_LICENCES in {__file__}")
        authors = ", ".join(crate["authors"]) or f"the authors of {name}"
        texts = [(standard_texts / f"{licence}.txt").read_text().replace("<year> <copyright holders>", authors)]

    source = f"Used unchanged. `cargo vendor` fetches its source. Project: {crate['repository'] or name}"
    return format_section(f"{name} {crate['version']} ({crate['license']})", source, *texts)


def describe_data(standard_texts: Path) -> str:
    """Crates generate tables from these, but not all of them pass the terms on."""
    unicode = format_section("Unicode Character Database", (standard_texts / "Unicode-3.0.txt").read_text())
    return unicode + format_section("IANA Time Zone Database", "It is in the public domain.")


def check_npm_notices(notices: str) -> str:
    """Vite lists each package that it has bundled, also one without a text."""
    _, *parts = re.split(r"(?m)^## (\S+) - \d.*", notices)
    missing = [name for name, text in zip(parts[::2], parts[1::2]) if not text.strip()]
    if missing or not parts:
        sys.exit(f"the web interface lacks the licences of {', '.join(missing) or 'all packages'}")
    return notices


def describe_system() -> str:
    if given := os.environ.get("SYSTEM_NOTICES"):
        return Path(given).read_text()

    libraries = [Path(run("cc", f"-print-file-name={name}")).resolve() for name in ("libc.a", "libgcc_eh.a")]
    packages = [run("dpkg-query", "--search", library).split(": ")[0] for library in libraries]
    notices = "The program is linked statically. To link it with another C library, run deploy/package in Ouro's source.\n\n"
    for package in [*packages, "ca-certificates"]:
        name, source = run("dpkg-query", "--show", "--showformat=${Package} ${source:Package}=${source:Version}", package).split()
        text = Path("/usr/share/doc", name, "copyright").read_text()
        notices += format_section(name, f"Used unchanged. `apt-get source {source}` fetches its source.", text)

    # Debian's files only refer to the common licences.
    for path in sorted(set(re.findall(r"/usr/share/common-licenses/[\w.-]*\w", notices))):
        notices += format_section(path, Path(path).read_text())
    return notices


def main(folder: Path) -> None:
    rust_docs = Path(run("rustc", "--print=sysroot"), "share/doc/rust")
    standard_texts = rust_docs / "licenses"
    crates = list_linked_crates()
    crates_by_name = {crate["name"]: crate for crate in crates}
    notices = {
        "ouro.txt": (ROOT / "LICENSE").read_text(),
        "crates.txt": "".join(describe_crate(crate, crates_by_name, standard_texts) for crate in crates),
        "data.txt": describe_data(standard_texts),
        "rust-standard-library.html": (rust_docs / "COPYRIGHT-library.html").read_text(),
        "web-interface.txt": check_npm_notices((ROOT / "crates/web/dist/licenses.txt").read_text()),
        "system.txt": describe_system(),
    }

    folder.mkdir()
    for name, text in notices.items():
        (folder / name).write_text(text)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        main(Path(sys.argv[1]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot gather the licences: {error}\n\n{__doc__}")
