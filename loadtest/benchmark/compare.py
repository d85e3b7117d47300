"""Compares Ouro with other systems: what the same logs and metrics cost to store, and to query before and after a flush.

    python3 -m loadtest benchmark.compare [ouro prometheus …] [--signals logs metrics] [--tenants 500] [--program NAME=PATH]
        [--runs 5] [--json FILE]

Build first: `cargo build --release -p ouro -p loadtest`. The systems are those of benchmark/systems.toml; those that are
not installed are skipped. The corpus in --corpus (target/benchmark) is written if it does not exist: 1.1 GB of logs, and 6
million samples of 100,000 series. For another size, run `loadtest corpus logs --out DIR --mb 50` and `loadtest corpus
metrics --out DIR --series 5000` before. With --tenants, each tenant has 2 MB of logs and 200 series, and one is queried.

Each system receives the corpus once. Two seconds later it is queried: *fresh*. Then it is flushed, becomes idle, and is
queried again: *flushed*. Prints two tables for each signal, with the ratios of the first system to the fastest other one.
CPU times are of the server process, on all cores; those of queries are the median without the first run. Other load on
the machine changes them less than wall times.

Exits with 1 if a system could not be measured, or if the first one fails a query or answers differently after the flush.
"""

import argparse
import dataclasses
import json
import sys
from pathlib import Path

from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.measurement import Measurement, measure
from loadtest.benchmark.systems import System, read_systems
from loadtest.benchmark.tables import ingest_table, query_table
from loadtest.server import LoadtestError

SIGNALS = ("logs", "metrics")
# Above this many cores, background work is reported as a disturbance of the fresh queries.
MAX_BACKGROUND_CORES = 0.1


def warnings(measurements: list[Measurement]) -> list[str]:
    """Returns what makes the measurements less comparable."""
    texts = []
    for each in measurements:
        texts += [f"{each.system}: {title}: the answer changed with the flush" for title in each.changed_answers]
        if each.background_cores > MAX_BACKGROUND_CORES:
            texts.append(f"{each.system}: still used {each.background_cores:.1f} cores when the fresh queries began")
    for title in dict.fromkeys(title for each in measurements for title in each.flushed):
        rows = {each.system: each.flushed[title].rows for each in measurements if title in each.flushed}
        if len(set(rows.values())) > 1 or not any(rows.values()):
            texts.append(f"{title}: rows in the answer: " + ", ".join(f"{system} {count}" for system, count in rows.items()))
    return texts


def find_programs(systems: dict[str, System]) -> dict[str, str]:
    """Returns the program of each system that is installed, and says which are not."""
    programs = {}
    for name, system in systems.items():
        if program := system.find_program():
            programs[name] = program
        else:
            print(f"{name} is skipped: {' and '.join(system.programs)} not found", file=sys.stderr)
    return programs


def compare(systems: dict[str, System], signal: str, args: argparse.Namespace) -> bool:
    """Measures one signal on all systems that can store it, and prints the tables. Returns whether that succeeded."""
    suitable = {name: system for name, system in systems.items() if system.paths(signal) and (args.tenants == 1 or system.tenant_header)}
    programs = find_programs(suitable)
    corpus = Corpus(args.loadtest, args.corpus if args.tenants == 1 else args.corpus / f"{args.tenants}-tenants", signal)
    if programs and not corpus.exists():
        corpus.generate(args.tenants)
    measurements = []
    for name, program in programs.items():
        print(f"{signal}: {name} ({program})", file=sys.stderr)
        try:
            measurements.append(measure(systems[name], program, corpus, args.tenants, args.runs))
        except LoadtestError as error:
            print(error, file=sys.stderr)
            continue
        if args.json:
            with open(args.json, "a") as lines:
                lines.write(json.dumps(dataclasses.asdict(measurements[-1])) + "\n")
    if measurements:
        print(ingest_table(corpus.manifest(), measurements), query_table(measurements), sep="\n\n", end="\n\n", flush=True)
    for text in warnings(measurements):
        print(text, file=sys.stderr)
    is_correct = not any(first.failed_queries or first.changed_answers for first in measurements[:1])
    return is_correct and len(measurements) == len(programs)


def main() -> None:
    systems = read_systems()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=f"default: all of {', '.join(systems)}")
    parser.add_argument("--signals", nargs="+", default=SIGNALS, choices=SIGNALS)
    parser.add_argument("--tenants", type=int, default=1, help="push for this many small tenants; skips systems without tenants")
    parser.add_argument("--program", action="append", default=[], metavar="NAME=PATH", help="the program of a system")
    parser.add_argument("--corpus", type=Path, default=Path("target/benchmark"))
    parser.add_argument("--loadtest", type=Path, default=Path("target/release/loadtest"))
    parser.add_argument("--runs", type=int, default=5, help="of each query, after a first one")
    parser.add_argument("--json", type=Path, metavar="FILE", help="append each measurement as a line of JSON")
    args = parser.parse_args()
    if args.tenants < 1 or args.runs < 1:
        parser.error("--tenants and --runs must be at least 1")
    programs = dict(program.partition("=")[::2] for program in args.program)
    for name in [*args.systems, *programs]:
        if name not in systems:
            parser.error(f"unknown system {name!r}: systems.toml has {', '.join(systems)}")
    for name, path in programs.items():
        systems[name].programs = [path]
    chosen = {name: systems[name] for name in args.systems or systems}
    successes = [compare(chosen, signal, args) for signal in args.signals]
    sys.exit(0 if all(successes) else 1)


if __name__ == "__main__":
    main()
