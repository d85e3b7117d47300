"""Searches for one request id in the lines of many tenants at once.

    python3 -m loadtest logs.needle --bin target/release [--tenants 100] [--seconds 30]

A new process receives lines of all tenants as fast as possible and flushes them. Then one id is searched for in all
tenants together and in its own tenant, from segments, and again after a restart. Exits with 1 if it is not found
exactly once.
"""

import argparse
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time

from loadtest.ouro import Ouro

ID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")


def lines(ouro, tenants, query, limit):
    ouro.headers["X-Scope-OrgID"] = tenants
    begun, cpu = time.monotonic(), ouro.cpu()
    end = int(time.time() * 1e9)
    data, _ = ouro.ask("query_range", query=query, limit=limit, start=end - 3_600_000_000_000, end=end)
    found = [line for stream in data["result"] for _, line in stream["values"]]
    return found, (time.monotonic() - begun) * 1e3, (ouro.cpu() - cpu) * 1e3


def main():
    arguments = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    arguments.add_argument("--bin", default="target/release")
    arguments.add_argument("--tenants", type=int, default=100)
    arguments.add_argument("--seconds", type=int, default=30)
    args = arguments.parse_args()
    tools, good = pathlib.Path(args.bin).resolve(), True
    names = [f"load-{number}" for number in range(args.tenants)]
    with tempfile.TemporaryDirectory() as scratch:
        ouro = Ouro(str(tools / "ouro"), f"{scratch}/data")
        push = [tools / "loadtest", "logs", "--target", ouro.url, "--tenants", args.tenants, "--streams", 20, "--max",
                "--for", f"{args.seconds}s"]
        said = subprocess.run([str(word) for word in push], check=True, capture_output=True, text=True)
        print(said.stdout.strip())
        ouro.send("/flush?wait=true", b"", "POST")
        for where in ["after the flush", "after a restart"]:
            own = names[len(names) // 2]
            sample, *_ = lines(ouro, own, '{service_name=~".+"} |~ "[0-9a-f]{8}-[0-9a-f]{4}-"', 1)
            needle = ID.search(json.dumps(sample)).group()
            for which, tenants in [("all tenants", "|".join(names)), ("its own", own)]:
                for run in ["first", "again"]:
                    found, ms, cpu = lines(ouro, tenants, f'{{service_name=~".+"}} |= "{needle}"', 100)
                    wrong = "" if len(found) == 1 else f"  WRONG: {len(found)} lines"
                    good &= not wrong
                    print(f"{where}, {which}, {run}: {ms:.0f} ms, {cpu:.0f} CPU-ms{wrong}")
            ouro.stop()
            ouro = Ouro(str(tools / "ouro"), f"{scratch}/data")
        ouro.stop()
    sys.exit(0 if good else 1)


if __name__ == "__main__":
    main()
