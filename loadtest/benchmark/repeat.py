"""Repeats a benchmark for `python3 -m loadtest --repeat`, and merges its outputs into medians with their range.

Lines belong together if they have the same words, and the same position among such lines. A line that is missing in some
run is printed unchanged, with the number of its run.
"""

import collections
import re
import subprocess
import sys

# Digits in a name such as `p95` are part of a word.
NUMBER = re.compile(r"(?<![\w.])(\d+(?:,\d{3})*(?:\.\d+)?)")

# The words of a line, and how many earlier lines of the same output have them.
LineKey = tuple[str, int]


def read_lines(output: str) -> dict[LineKey, str]:
    lines = {}
    seen: collections.Counter[str] = collections.Counter()
    # Padding and bold type depend on the numbers.
    for line in output.replace("**", "").splitlines():
        words = " ".join(NUMBER.sub(" # ", line).split())
        lines[words, seen[words]] = line
        seen[words] += 1
    return lines


def format_numbers(texts: list[str]) -> str:
    """Keeps the digits that the benchmark printed. Of two middle values, the higher one is the median."""
    ordered = sorted(texts, key=lambda text: float(text.replace(",", "")))
    if ordered[0] == ordered[-1]:
        return ordered[0]
    return f"{ordered[len(ordered) // 2]} ({ordered[0]} to {ordered[-1]})"


def merge_lines(lines: list[str]) -> str:
    parts = NUMBER.split(lines[0])
    # The parts are words and numbers in turn.
    parts[1::2] = [format_numbers(list(texts)) for texts in zip(*map(NUMBER.findall, lines), strict=True)]
    return "".join(parts)


def merge_outputs(outputs: list[str]) -> list[str]:
    r"""Returns the lines that all outputs have, and then the others.

    >>> merge_outputs(["p95  9.5 ms of 3", "p95 1,200 ms of 3", "p95 80 ms of 3"])
    ['p95  80 (9.5 to 1,200) ms of 3']
    >>> merge_outputs(["| 1 |\n| **7** |", "| 2 |\nwrong\n| 5 |"])
    ['| 2 (1 to 2) |', '| 7 (5 to 7) |', 'run 2: wrong']
    """
    runs = [read_lines(output) for output in outputs]
    merged = [merge_lines([run[key] for run in runs]) for key in runs[0] if all(key in run for run in runs)]
    for number, run in enumerate(runs, start=1):
        merged += [f"run {number}: {line}" for key, line in run.items() if not all(key in other for other in runs)]
    return merged


def repeat_command(command: list[str], times: int) -> int:
    """Prints the merged output, and that of each run to stderr. Returns the exit code, which is 1 if any run failed."""
    outputs = []
    has_failed = False
    for number in range(1, times + 1):
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        print(f"run {number} of {times} ended with {done.returncode}:\n{done.stdout}", file=sys.stderr)
        outputs.append(done.stdout)
        has_failed |= done.returncode != 0

    print("\n".join(merge_outputs(outputs)))
    return 1 if has_failed else 0
