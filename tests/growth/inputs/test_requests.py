"""Ten times as much in any string, list or nesting of a request is about ten times the work.

The requests come from the OpenAPI document. CI grows each field of each component in a few
ways, and `make test-all` in every way, and in every operation.
"""

import inspect
import json
from dataclasses import replace
from urllib.parse import quote

import pytest
from fastapi.routing import iter_route_contexts

from tests.api.operations import NEEDS_ACCOUNT
from tests.growth.inputs.growth import find_growth_up_to
from tests.growth.inputs.places import (
    ANY_TEXT,
    Place,
    list_places,
    list_shapes,
    list_text_shapes,
    put,
)
from tests.growth.inputs.samples import ODD_PARAMETERS, ODD_VALUES, UNDOCUMENTED
from tests.support import scale
from tocsin.domain.compat import NAMES

FLOOR = 0.02
"""A request is compared with a smaller one if it takes longer than this."""

MAX_HEAD = 14_000
"""The longest parameter, of which the escaped form fits into the head of a request."""


def list_requests(server):
    # Batches and polls come last, because their thousands of jobs would slow down other requests.
    operations = [named for named in server.list_operations() if server.has_body(*named)]
    batches = [named for named in operations if ":batch" in named[1]]
    for named in operations:
        if named not in batches:
            yield server.body_schema(*named) or {}, server.prepare(*named)
    *others, poll = server.prepare_undocumented()
    for request in others:
        yield {}, [request]
    for named in batches:
        yield server.body_schema(*named), server.prepare(*named)
    yield {}, [poll]


def test_every_route_that_takes_a_body_is_documented_or_has_a_sample(server):
    # Endpoints read their bodies themselves, so only the method tells which may have one.
    routes = {
        (method.lower(), route.path_format): inspect.unwrap(route.endpoint)
        for route in iter_route_contexts(server.api.client._transport.app.routes)
        for method in {"POST", "PUT", "PATCH"}.intersection(route.methods or ())
    }
    known = {*server.list_operations(), *UNDOCUMENTED}
    endpoints = {routes[named] for named in known & routes.keys()}  # Aliases share an endpoint.

    assert [named for named, endpoint in routes.items() if endpoint not in endpoints] == []
    assert {path.split("/")[2] for _, path in routes if path.startswith("/compat/")} == {*NAMES}
    # A middleware answers pings.
    assert {path.split("/")[1] for _, path in UNDOCUMENTED.keys() - routes.keys()} == {"ping"}


def choose_places(server, schema, requests):
    """Return each place once, in the first request that has a value there."""
    chosen = {}
    for request in requests:
        for place in list_places(server.document, schema, request.body, request.path):
            known = chosen.get(place.name)
            if known is None or (known[1].value is None and place.value is not None):
                chosen[place.name] = request, place
    return chosen.values()


def choose_shapes(place, *, is_new):
    shapes = list_shapes(place)
    if scale.exhaustive:
        return shapes if is_new else shapes[:3]
    is_short = place.schema.get("maxLength", 1_000) <= 100
    return shapes[: 1 if is_short and place.value is None else 4] if is_new else []


def find_fault(server, request, place, shape):
    def make(size):
        return server.renew(request), shape.make(size)

    def send(made):
        request, text = made
        content = (
            json.loads(text)
            if isinstance(request.body, str)
            else put(request.body, place.path, text)
        )
        server.send(request, content.encode())

    try:
        fault = find_growth_up_to(send, make, shape.limit, floor=FLOOR)
    except Exception as error:
        fault = repr(error)[:200]
    return fault and f"{request.method} {request.path} {place.path}: {shape.label}: {fault}"


@pytest.mark.exhaustive
def test_the_work_on_a_body_grows_with_its_size(server):
    faults, seen = [], set()
    for schema, requests in list_requests(server):
        for request in requests:
            response = server.send(request)
            if not response.is_success and request.path not in NEEDS_ACCOUNT:
                faults.append(f"{request.path}: the sample is refused: {response.text}")
        for request, place in choose_places(server, schema, requests):
            key = (place.name, place.value is None)
            shapes = choose_shapes(place, is_new=key not in seen)
            seen |= {key, (place.name, True)}
            found = (find_fault(server, request, place, shape) for shape in shapes)
            faults += filter(None, [next(filter(None, found), None)])

    assert not faults, "\n".join(faults)
    assert {("TargetIn.body_text string", False), ("BatchIn.jobs array", False)} <= seen


def with_parameter(request, parameter, value):
    name = parameter["name"]
    if parameter["in"] == "query":
        return replace(request, query=request.query | {name: value})
    if parameter["in"] == "header":
        return replace(request, headers={name: quote(value, safe=' {}",.:/*[')})
    before, _, after = request.path.partition(f"{{{name}}}")
    return replace(request, url=f"{before}{quote(value, safe='')}{after}")


def test_the_work_on_a_parameter_grows_with_its_size(server):
    faults, seen = [], set()
    for method, path in server.list_operations():
        request = None
        for parameter in server.document["paths"][path][method].get("parameters", ()):
            key = (parameter["in"], parameter["name"], path if scale.exhaustive else "")
            if key in seen:
                continue
            seen.add(key)
            request = request or server.prepare(method, path)[-1]
            schema = parameter["schema"]
            texts = (
                list_text_shapes(Place("", (), schema, None)) if scale.exhaustive else ANY_TEXT[2:5]
            )
            makers = [(text, min(schema.get("maxLength", MAX_HEAD), MAX_HEAD)) for text in texts]
            if "array" in json.dumps(schema):
                makers.append((lambda count: [f"a{number}" for number in range(count)], 500))

            def send(value, request=request, parameter=parameter):
                server.send(with_parameter(request, parameter, value))

            for make, limit in makers:
                try:
                    fault = find_growth_up_to(send, make, limit, floor=FLOOR)
                except Exception as error:
                    fault = repr(error)[:200]
                if fault:
                    faults.append(f"{method} {path} {parameter['name']}: {make}: {fault}")

    assert not faults, "\n".join(faults)


@pytest.mark.exhaustive
def test_no_odd_value_causes_a_server_error(server):
    faults, seen = [], set()

    def send(label, request, content=None):
        try:
            server.send(request, content)
        except AssertionError:
            faults.append(f"{request.method} {request.path} {label:.100}")

    for method, path in server.list_operations():
        parameters = server.document["paths"][path][method].get("parameters", ())
        for parameter in parameters:
            if (
                key := (
                    parameter["name"],
                    path if parameter["in"] == "query" else path.partition("{")[0],
                )
            ) not in seen:
                seen.add(key)
                request = server.prepare(method, path)[-1]
                for value in map(str, ODD_PARAMETERS):
                    send(f"{parameter['name']}={value}", with_parameter(request, parameter, value))
    for schema, requests in list_requests(server):
        for request, place in choose_places(server, schema, requests):
            if place.path and (key := (place.name.split()[0], place.value is None)) not in seen:
                seen.add(key)
                for text in map(json.dumps, ODD_VALUES):
                    send(
                        f"{place.path}={text}",
                        request,
                        put(request.body, place.path, text).encode(),
                    )

    assert not faults, "\n".join(faults)
