"""Fuzzes the API. An input is a byte that selects the request, a query line, and the body."""

import json
import random
from contextlib import suppress
from dataclasses import replace
from urllib.parse import parse_qsl, urlencode

import atheris

from tests.growth.inputs.places import list_places, put
from tests.growth.inputs.samples import ODD_PARAMETERS, ODD_VALUES
from tests.growth.inputs.server import Request, Server


class ApiTarget:
    def __init__(self) -> None:
        self._server = server = Server()
        # Deleting would remove what the other requests need.
        operations = [
            operation for operation in server.list_operations() if operation[0] != "delete"
        ]
        self._requests = [
            request for operation in operations for request in server.prepare(*operation)
        ]
        self._requests += server.prepare_undocumented()
        assert len(self._requests) <= 256
        self.samples = [
            bytes([number]) + urlencode(request.query).encode() + b"\n" + request.content
            for number, request in enumerate(self._requests)
        ]

    def _split(self, data: bytes) -> tuple[Request, bytes]:
        query, _, body = data[1:].partition(b"\n")
        request = self._requests[data[0] % len(self._requests) if data else 0]
        return replace(request, query=dict(parse_qsl(query.decode(errors="replace")))), body

    def read(self, data: bytes) -> None:
        self._server.send(*self._split(data))

    def mutate(self, data: bytes, max_size: int, seed: int) -> bytes:
        """Change one value or parameter, since most changes of bytes only break the JSON."""
        rng, (request, body) = random.Random(seed), self._split(data)
        document = self._server.document
        operation = document["paths"].get(request.path, {}).get(request.method, {})
        names = [
            given["name"] for given in operation.get("parameters", ()) if given["in"] == "query"
        ]

        def change(old: object, others: tuple) -> object:
            if isinstance(old, str) and rng.random() < 0.7:
                return atheris.Mutate(old.encode(), len(old.encode()) + 20).decode(errors="replace")
            return rng.choice(others)

        with suppress(ValueError, RecursionError, IndexError):
            query = request.query
            if names and rng.random() < (0.1 if body else 0.9):
                name = rng.choice(names)
                query = query | {name: change(query.get(name), ODD_PARAMETERS)}
            elif rng.random() < 0.9:
                value = json.loads(body)
                schema = self._server.body_schema(request.method, request.path) or {}
                place = rng.choice(list(list_places(document, schema, value, "")))
                body = put(value, place.path, json.dumps(change(place.value, ODD_VALUES))).encode()
            else:
                return atheris.Mutate(data, max_size)
            return (data[:1] + urlencode(query).encode() + b"\n" + body)[:max_size]
        return atheris.Mutate(data, max_size)
