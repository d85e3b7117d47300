"""Makes streaming calls with gRPC's own client: `grpc_calls.py ADDRESS`.

Standard input is a JSON list of [method, tenant, request]. The output has [status, responses or the error's text] for
each. Messages are hexadecimal.
"""

import json
import sys

import grpc


def call(channel: grpc.Channel, method: str, tenant: str, request: str) -> tuple[str, list[str] | str]:
    responses = channel.unary_stream(method)(bytes.fromhex(request), metadata=[("x-scope-orgid", tenant)], timeout=60)
    try:
        return "OK", [response.hex() for response in responses]
    except grpc.RpcError as error:
        return error.code().name, error.details()


with grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)], compression=grpc.Compression.Gzip) as own_channel:
    json.dump([call(own_channel, *one) for one in json.load(sys.stdin)], sys.stdout)
