"""Generates the streams of a tenant from a seed: regular lines for arithmetic, and odd ones for the parsers."""

import json
import random
from collections.abc import Iterator
from typing import Any

SECOND = 1_000_000_000
# All lines lie within this many seconds after the start.
SPAN_SECONDS = 600

ODD_JSON = [
    "",
    " ",
    "{}",
    "[]",
    "null",
    "17",
    '"only a string"',
    '[{"status":200}]',
    '{"status":200,"msg":"cut off in a str',
    '{"status":404,"took":',
    '{"msg":"cut off in a number","status":50',
    '{"status":200 "msg":"no comma"}',
    '{"status":200,"msg":"last comma",}',
    "{'status':200}",
    '{"status":200,"n":1.2.3}',
    '{"status":204} trailing text',
    '  {"status":200,"msg":"padded"}  ',
    '{\t"status" :\t500 ,\n"msg" : "white space"}',
    '{"status":200,"status":500,"msg":"duplicate key"}',
    '{"user":{"id":1},"user_id":2,"msg":"same name twice"}',
    '{"user":{"id":7,"name":"zoë","tags":["a","b"],"more":{}},"status":201}',
    '{"status":null,"msg":"","size":"","ok":true}',
    '{"status":"abc","took":"soon","size":"big","n":"many","addr":"nowhere"}',
    '{"status":"200","n":1e3,"took":"1h2m3.5s","size":"1.5 KiB"}',
    '{"n":-0.25,"took":"-3ms","size":"0","addr":"2001:db8::1"}',
    '{"app":"inner","env":"inner","trace":"inner","msg":"names of labels"}',
    '{"http.method":"GET","x-y":1,"1st":2,"a b":3,"größe":4}',
    r'{"msg":"quote \" backslash \\ tab \t line \n slash \/ \u00e9 \ud83d\ude00"}',
    r'{"msg":"bad escape \q","status":200}',
    '{"msg":"日本語 😀 İstanbul","path":"/straße"}',
    '{"_entry":"status=200 msg=packed","pod":"p1","app":"packed","msg":"outer"}',
    '{"_entry":"","pod":"p2"}',
    '{"level":"WARN","msg":"detected_level"}',
    '{"msg":"retry after error","log.level":"info"}',
    '{"msg":"no error","SeverityText":"Info"}',
    '{"severity":"fatal","msg":"severe"}',
]
ODD_LOGFMT = [
    "",
    "=",
    "status",
    "status= msg= n=",
    'status="" msg=""',
    "status=200 status=500 msg=duplicate",
    "status= status=404 msg=first-is-empty",
    "status=200\tmsg=tab\t\tn=3",
    "   status=204    msg=padded   ",
    "status = 200 msg=spaces",
    "=200 msg=nokey",
    'status=500 msg="never closed n=4',
    'msg="closed", status=503; n=5',
    'msg="joined"status=410',
    r'msg="quote \" backslash \\ tab \t \u00e9" status=200',
    r'msg="bad escape \q" status=200',
    'msg=in"side status=200',
    "msg='single quotes' status=200",
    "path=/search?q=a&page=2 status=200",
    "msg=a=b status=200",
    "msg=YWJj== status=200",
    "status=abc took=soon size=big n=many addr=nowhere",
    "status=200 n=1e3 took=1h2m3.5s size=1.5KiB",
    "n=-0.25 took=-3ms size=0 addr=2001:db8::1",
    "n=0x10 took=5 size=5kb addr=10.0.0.300",
    "app=inner env=inner trace=inner msg=labels",
    "http.method=GET x-y=1 1st=2 größe=4",
    "msg=日本語 path=/straße user_id=😀",
    "msg=one\nstatus=200",
    "level=Warning msg=detected_level",
    "lvl=dbg msg=short",
    'msg="no error here" log.level=info',
]
ODD_TEXT = [
    "",
    " ",
    "\t",
    "\n",
    "GET",
    "GET /users/17 200",
    "GET  /users/18  404 ",
    "POST\t/cart\t500",
    "PUT /straße 201 ÉCOLE école",
    "\x1b[31mERROR\x1b[0m disk \x1b[1;32mfull\x1b[m",
    "[warn] retry from 10.0.0.7:8080 to 192.168.1.20",
    "connect to 2001:db8::1 failed",
    "version 110.0.0.71 of a.b*c (x|y) [z]",
    "Error: first\n\tat second\r\nthird",
    "timeout TIMEOUT Timeout",
    'say "hello" \\ `there`',
    "nul \x00 byte",
    "the text detected_level",
    "info: " + "long " * 300,
]
METADATA = [{}, {}, {}, {"trace": "t1"}, {"trace": "t2", "shard": "3"}, {"trace": "ü \t"}, {"env": "metadata"}, {"trace": ""}]


def random_fields(source: random.Random) -> dict[str, Any]:
    pick = source.choice
    return {
        "level": pick(["info", "info", "warn", "error", "debug"]),
        "method": pick(["GET", "GET", "POST"]),
        "path": pick(["/", "/cart", "/users/17", "/users/18"]),
        "status": pick([200, 200, 200, 204, 404, 410, 500, 503]),
        "took": pick(["250us", "12ms", "90ms", "1.5s", "2m"]),
        "size": pick(["17B", "512", "2KB", "3MiB"]),
        # Sums of quarters are exact in any order.
        "n": source.randrange(-20, 400) / 4,
        "addr": pick(["10.0.0.7", "10.0.1.9", "192.168.1.20"]),
        "msg": pick(["done", "cache miss", "timeout"]),
    }


def json_line(source: random.Random) -> str:
    fields = random_fields(source) | {"user": {"id": source.randrange(3), "tags": ["a", "b"]}}
    return json.dumps(fields, separators=(",", ":"))


def logfmt_line(source: random.Random) -> str:
    return " ".join(f'{name}="{value}"' if " " in str(value) else f"{name}={value}" for name, value in random_fields(source).items())


def stream_lines(source: random.Random) -> Iterator[tuple[dict[str, str], list[str]]]:
    for env, zone in (("prod", "eu"), ("prod", "us"), ("dev", "eu")):
        yield {"app": "json", "env": env, "zone": zone}, [json_line(source) for _ in range(25)]
    for env in ("prod", "dev"):
        yield {"app": "logfmt", "env": env}, [logfmt_line(source) for _ in range(25)]
    yield {"app": "odd-json", "env": "prod"}, ODD_JSON
    yield {"app": "odd-logfmt", "env": "dev", "zone": "süd"}, ODD_LOGFMT
    yield {"app": "text", "env": "prod"}, ODD_TEXT
    yield {"app": "text", "env": "dev", "level": "notice"}, ODD_TEXT[:8]

    # Both servers derive `service_name` from such labels.
    for name in ("service", "app_name", "app_kubernetes_io_name", "container", "k8s_container_name", "job", "unrelated"):
        yield {name: f"of-{name}", "env": "other"}, ["started"]


def generate_streams(seed: str, start_seconds: int) -> list[dict[str, Any]]:
    """Returns the streams of a push. Many lines have equal times, and many lie on the edge of a window."""
    source = random.Random(seed)
    streams = []
    for number, (labels, lines) in enumerate(stream_lines(source)):
        # Only text streams share times, because the first sample of several streams is undefined at equal times.
        shift = 0 if labels.get("app") == "text" else number
        times = sorted((start_seconds + source.randrange(5, SPAN_SECONDS, 5)) * SECOND + shift for _ in lines)
        shuffled = source.sample(lines, len(lines))
        values = [[str(time), line, source.choice(METADATA)] for time, line in zip(times, shuffled)]
        streams.append({"stream": labels, "values": values})
    return streams
