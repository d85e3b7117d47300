"""Records the logs of real programs: busy and quiet, each with a fault and with a harmless event. It needs root."""

import argparse
import gzip
import importlib
import inspect
import json
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.real import harness
from tests.recordings.recorder.host import Log, in_background, isolate
from tests.recordings.recorder.program import Program

HERE = Path(__file__).resolve().parent
INTERVAL_SECONDS = {"busy": 2, "quiet": 60}
EVENT_MINUTE = 19
MENDED_MINUTE = 30
END_MINUTE = 35
NOISE_SHARE = 0.04


def find_programs() -> dict[str, type[Program]]:
    modules = [importlib.import_module(f"{__package__}.programs.{file.stem}") for file in sorted(HERE.glob("programs/*.py"))]
    classes = [found for module in modules for _, found in inspect.getmembers(module, inspect.isclass)]
    return {found.name: found for found in classes if issubclass(found, Program) and not inspect.isabstract(found)}


class Run:
    """Drives one program through its 35 minutes, and counts the attempts."""

    def __init__(self, definition: type[Program], rate: str, twin: str, minute_seconds: float) -> None:
        self.log = Log()
        self.is_faulty = twin == "faulty"
        # Twins share the seed, so their attempts come at the same times.
        self.seed = f"{definition.name}-{rate}"
        self.program = definition(self.log, self.seed, INTERVAL_SECONDS[rate], minute_seconds)
        self.attempts = {phase: {"succeeded": 0, "failed": 0, "noise": 0} for phase in ["before", "during", "after"]}
        self.phase = "before"
        self.event_ms = 0
        self.mended_ms: int | None = None

    def sleep_until(self, seconds: float) -> None:
        time.sleep(max(0, seconds - self.log.now_ms() / 1000))

    def attempt(self) -> None:
        counts = self.attempts[self.phase]
        try:
            has_succeeded = self.program.attempt()
        except self.program.client_errors:
            has_succeeded = False
        counts["succeeded" if has_succeeded else "failed"] += 1

    def make_noise(self) -> None:
        self.attempts[self.phase]["noise"] += 1
        try:
            self.program.make_noise()
        except self.program.client_errors:
            pass

    def send_attempts(self) -> None:
        times = random.Random(f"{self.seed}-times")
        interval = self.program.interval_seconds
        noise_share = NOISE_SHARE if self.program.minute_seconds == 60 else 0.3
        seconds = self.log.now_ms() / 1000
        while True:
            seconds += interval if self.program.is_scheduled else times.expovariate(1 / interval)
            self.sleep_until(seconds)
            in_background(self.attempt)
            if times.random() < noise_share:
                in_background(self.make_noise)

    def record(self) -> bytes:
        program = self.program
        program.start()
        in_background(self.send_attempts)

        self.sleep_until(EVENT_MINUTE * program.minute_seconds)
        self.event_ms = self.log.now_ms()
        self.phase = "during"
        if self.is_faulty:
            program.cause_fault()
        else:
            program.cause_harmless_event()

        self.sleep_until(MENDED_MINUTE * program.minute_seconds)
        if self.is_faulty:
            self.mended_ms = self.log.now_ms()
            program.mend()
        self.phase = "after"

        self.sleep_until(END_MINUTE * program.minute_seconds)
        lines = sorted(self.log.lines, key=lambda line: line[0])
        text = json.dumps(self.header()) + "\n" + "".join(f"{offset_ms}\t{line}\n" for offset_ms, line in lines)
        return gzip.compress(text.encode(), mtime=0)

    def header(self) -> dict[str, object]:
        program = self.program
        version = subprocess.check_output(["dpkg-query", "-Wf", "${Package} ${Version}", program.packages[0]], text=True)
        return {
            "program": program.name,
            "version": ", ".join([version, *program.node_packages]),
            "event": program.fault if self.is_faulty else program.harmless_event,
            "start_unix_ms": self.log.start_unix_ms,
            "event_ms": self.event_ms,
            "mended_ms": self.mended_ms,
            "end_ms": self.log.now_ms(),
            "attempts": self.attempts,
        }


def install(definition: type[Program]) -> str:
    """Installs a program's packages. Returns the path of its Node modules, if it has any."""
    harness.install({f"/var/lib/dpkg/info/{package}[.:]*list": package for package in definition.packages})
    return str(harness.node_modules(*definition.node_packages)) if definition.node_packages else ""


def record_run(path: Path, arguments: list[str]) -> None:
    """Records one run in namespaces of its own. They end all its processes, and have no route to any other host."""
    namespaces = ["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--kill-child", "--mount-proc"]
    # The shell is process 1, and reaps orphans. Debian's Python finds the client libraries from Debian's packages.
    command = [*namespaces, "sh", "-c", '"$@"; exit', "sh", "/usr/bin/python3", "-m", f"{__package__}.record", *arguments]
    recording = subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(recording)
    print(path, json.loads(gzip.decompress(recording).partition(b"\n")[0])["attempts"], flush=True)


def main() -> None:
    programs = find_programs()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", choices=programs)
    parser.add_argument("--into", type=Path, default=HERE.parent, metavar="FOLDER", help="where the program's folder is written")
    parser.add_argument("--trial", type=float, metavar="SECONDS", help="make only the busy runs, this short and with more noise")
    parser.add_argument("--run", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    definition = programs[options.program]

    if options.run:
        rate, twin, node_modules = options.run
        isolate(node_modules)
        sys.stdout.buffer.write(Run(definition, rate, twin, options.trial / END_MINUTE if options.trial else 60).record())
        return

    if options.trial and options.into == HERE.parent:
        parser.error("a trial would replace the recordings; give a folder with --into")
    node_modules = install(definition)
    with ThreadPoolExecutor(4) as pool:
        runs = []
        for rate in ["busy"] if options.trial else INTERVAL_SECONDS:
            for twin in ["faulty", "healthy"]:
                path = options.into / definition.name / f"{rate}-{twin}.log.gz"
                runs.append(pool.submit(record_run, path, [*sys.argv[1:], "--run", rate, twin, node_modules]))
    for run in runs:
        run.result()


if __name__ == "__main__":
    main()
