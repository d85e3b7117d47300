"""Measures what a token adds to a push: two servers, one open and one with tokens, get the same pushes in turns.

    python3 -m loadtest tenants.access [target/release/ouro] [--tokens 1000] [--pushes 4000]

Prints the median CPU time of the server for a push, and its memory at rest with all tokens.
"""

import argparse
import contextlib
import http.client
import json
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from loadtest.server import LoadtestError, Server, free_port

PUSHES_PER_TURN = 20


def start(program: str, folder: Path, mode: str) -> Server:
    port = free_port()
    return Server([program, "--data", str(folder / mode), "--listen", f"127.0.0.1:{port}", "--access", mode], port, folder / "log")


def create_token(server: Server, tenant: int) -> str:
    request = {"name": "agent", "tenants": [f"team-{tenant}"], "rights": ["write"]}
    return str(json.loads(server.send("/api/v1/ouro/tokens", json.dumps(request).encode()))["token"])


def measure_turn(server: Server, token: str, lines: int) -> float:
    """Returns CPU microseconds for each push."""
    headers = {"Authorization": f"Bearer {token}", "X-Scope-OrgID": "team-0", "Content-Type": "application/json"}
    with contextlib.closing(http.client.HTTPConnection(server.url.removeprefix("http://"))) as connection:
        before = server.cpu()
        for _ in range(PUSHES_PER_TURN):
            values = [[str(time.time_ns()), f"GET /simple/package-{line}/ 200"] for line in range(lines)]
            body = json.dumps({"streams": [{"stream": {"job": "web"}, "values": values}]})
            connection.request("POST", "/loki/api/v1/push", body, headers)
            if error := connection.getresponse().read():
                raise LoadtestError(error.decode())
        return (server.cpu() - before) / PUSHES_PER_TURN * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", nargs="?", default="target/release/ouro")
    parser.add_argument("--tokens", type=int, default=1000)
    parser.add_argument("--pushes", type=int, default=4000)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as running, ThreadPoolExecutor(16) as pool:
        servers = []
        for mode in ("open", "tokens"):
            servers.append(start(args.program, Path(folder), mode))
            running.callback(servers[-1].stop)
        admin = subprocess.check_output([args.program, "login", "--print-token", "--data", f"{folder}/tokens"], text=True)
        servers[1].headers["Authorization"] = f"Bearer {admin.strip()}"
        token, *_ = pool.map(lambda tenant: create_token(servers[1], tenant), range(args.tokens))
        servers[1].wait_until_idle()
        print(f"{'':26}{'open':>8}{'tokens':>8}")
        print(f"{'MiB at rest':26}" + "".join(f"{server.memory('VmRSS'):8.0f}" for server in servers))
        for lines in (1, 1000):
            turns = [[measure_turn(server, token, lines) for server in servers] for _ in range(args.pushes // PUSHES_PER_TURN)]
            print(f"{f'CPU µs, push of {lines}':26}" + "".join(f"{statistics.median(times):8.0f}" for times in zip(*turns)))


if __name__ == "__main__":
    main()
