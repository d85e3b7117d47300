"""Runs a benchmark, from the root of the repository. `python3 -m loadtest NAME --help` explains one."""

import argparse
import ast
import runpy
import shutil
import sys
from pathlib import Path

from loadtest.benchmark.repeat import repeat_command

PROGRAM = "python3 -m loadtest"
PACKAGE_FOLDER = Path(__file__).parent


def find_benchmarks() -> dict[str, str]:
    """Returns the first paragraph of each benchmark's docstring, by its name. A benchmark is a module with a `main`."""
    summaries = {}
    for file in sorted(PACKAGE_FOLDER.rglob("[!_]*.py")):
        # Importing would fail for benchmarks whose peer is not installed.
        module = ast.parse(file.read_text())
        if any(isinstance(node, ast.FunctionDef) and node.name == "main" for node in module.body):
            name = ".".join(file.relative_to(PACKAGE_FOLDER).with_suffix("").parts)
            paragraph = (ast.get_docstring(module) or "").split("\n\n")[0]
            summaries[name] = " ".join(paragraph.split())
    return summaries


def create_parser(benchmarks: dict[str, str]) -> argparse.ArgumentParser:
    width = max(map(len, benchmarks))
    listing = "\n".join(f"  {name:{width}}  {summary}" for name, summary in benchmarks.items())
    parser = argparse.ArgumentParser(
        prog=PROGRAM, description=__doc__, epilog=f"benchmarks:\n{listing}", formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--repeat", type=int, metavar="N", help="run it N times, and print the median and the range of each number")
    parser.add_argument("name", nargs="?", metavar="NAME", help="a benchmark; with --repeat, also the path of a program")
    parser.add_argument("arguments", nargs=argparse.REMAINDER, metavar="ARGUMENT", help="passed to the benchmark")
    return parser


def main() -> None:
    benchmarks = find_benchmarks()
    parser = create_parser(benchmarks)
    args = parser.parse_args()
    if args.name is None:
        parser.print_help()
        return
    if args.repeat is not None and args.repeat < 1:
        parser.error("--repeat must be at least 1")

    if args.name in benchmarks and args.repeat:
        sys.exit(repeat_command([sys.executable, "-m", "loadtest", args.name, *args.arguments], args.repeat))
    elif args.name in benchmarks:
        # The benchmark's parser prints the first argument in its usage.
        sys.argv = [f"{PROGRAM} {args.name}", *args.arguments]
        runpy.run_module(f"loadtest.{args.name}", run_name="__main__")
    elif args.repeat and "/" in args.name and shutil.which(args.name):
        sys.exit(repeat_command([args.name, *args.arguments], args.repeat))
    else:
        parser.error(f"there is no benchmark {args.name}; `{PROGRAM}` lists them")


if __name__ == "__main__":
    main()
