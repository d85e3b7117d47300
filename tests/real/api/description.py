"""Reads examples and schemas from an OpenAPI document."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

Node = dict[str, Any]


@dataclass
class ApiDescription:
    document: Node

    def resolve(self, node: Node) -> Node:
        if "$ref" not in node:
            return node
        target = self.document
        for key in node["$ref"].split("/")[1:]:
            target = target[key]
        return target

    def operation(self, name: str) -> Node:
        method, path = name.split()
        return self.document["paths"][path][method.lower()]

    def parameters(self, name: str) -> list[Node]:
        owners = [self.document["paths"][name.split()[1]], self.operation(name)]
        return [self.resolve(parameter) for owner in owners for parameter in owner.get("parameters", [])]

    def example_parameters(self, name: str) -> dict[str, Node]:
        """Returns the values by their place and name."""
        values: dict[str, Node] = defaultdict(dict)
        for parameter in self.parameters(name):
            if "example" in parameter:
                # Python would write `True` into the URL.
                example = parameter["example"]
                values[parameter["in"]][parameter["name"]] = str(example).lower() if isinstance(example, bool) else example
        return values

    def example_body(self, name: str) -> tuple[str | None, Any]:
        """Returns a media type, and its example if there is one."""
        content = self.resolve(self.operation(name).get("requestBody", {})).get("content", {})
        for media_type, media in content.items():
            if "example" in media:
                return media_type, media["example"]
        return next(iter(content), None), None

    def undescribed_fields(self, name: str, status: int, body: Any) -> set[str]:
        """Schemas allow further fields, so that clients accept later versions. This version must not send any."""
        response = self.resolve(self.operation(name)["responses"][str(status)])
        schema = response.get("content", {}).get("application/json", {}).get("schema")
        return set(self.find_undescribed(body, [schema], ""))

    def find_undescribed(self, value: Any, schemas: list[Any], place: str) -> Iterator[str]:
        parts = [part for schema in schemas for part in self.flatten(schema)]
        if isinstance(value, list):
            for item in value:
                yield from self.find_undescribed(item, [part.get("items") for part in parts], f"{place}[]")
        elif isinstance(value, dict):
            for key, item in value.items():
                described = [part.get("properties", {}).get(key, part.get("additionalProperties")) for part in parts]
                if any(schema is not None for schema in described):
                    yield from self.find_undescribed(item, described, f"{place}.{key}")
                elif any("properties" in part for part in parts):
                    yield f"{place}.{key}"

    def flatten(self, schema: Any) -> Iterator[Node]:
        """Yields a schema, and all that it refers to or combines."""
        if not isinstance(schema, dict):
            return
        yield schema
        if "$ref" in schema:
            yield from self.flatten(self.resolve(schema))
        for part in schema.get("allOf", []) + schema.get("anyOf", []) + schema.get("oneOf", []):
            yield from self.flatten(part)
