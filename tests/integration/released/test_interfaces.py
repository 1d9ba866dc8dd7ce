"""Programs written for the last release's API, command line or library keep working."""

import inspect
from contextlib import closing
from enum import EnumType

import pytest
import typer

import tocsin
import tocsin.client
from tests.integration.released.features import resolve
from tests.integration.released.releases import LATEST, read_json
from tests.support.processes.process import Tocsin
from tocsin.cli.main import app

# The changelog must explain each entry.
RENAMED_SCHEMAS: set[str] = set()
REMOVED_USAGES: set[str] = set()


def properties(document, schema, depth=0):
    """Yield the path of every property of a schema, and whether it is required."""
    if depth > 8:  # Schemas may be recursive.
        return
    schema = resolve(document, schema)
    for keyword in ("anyOf", "oneOf", "allOf"):
        for alternative in schema.get(keyword, ()):
            yield from properties(document, alternative, depth + 1)
    children = schema.get("properties", {}) | ({"[]": schema["items"]} if "items" in schema else {})
    for name, child in children.items():
        yield name, name in schema.get("required", ())
        for path, _ in properties(document, child, depth + 1):
            yield f"{name}.{path}", False


def elements(document, operation):
    """Yield every parameter and field of an operation, and whether a client must send it."""
    for reference in operation.get("parameters", ()):
        parameter = resolve(document, reference)
        yield f"{parameter['in']} parameter {parameter['name']}", parameter.get("required", False)
    bodies = {"request": operation.get("requestBody", {}), **operation["responses"]}
    for part, body in bodies.items():
        for media, content in resolve(document, body).get("content", {}).items():
            for path, required in properties(document, content.get("schema", {})):
                yield f"{part} {media} {path}", required and part == "request"


def breaking_changes(old, new):
    for path, methods in old["paths"].items():
        for method, operation in methods.items():
            route = f"{method.upper()} {path}"
            if method not in new["paths"].get(path, {}):
                yield f"{route} was removed"
                continue
            if operation.get("operationId") != new["paths"][path][method].get("operationId"):
                yield f"{route} has another operationId"
            before = dict(elements(old, operation))
            after = dict(elements(new, new["paths"][path][method]))
            yield from (f"{route}: {name} was removed" for name in before if name not in after)
            for name, required in after.items():
                if required and not before.get(name):
                    yield f"{route}: {name} became required"


@pytest.fixture(scope="module")
def openapi(tmp_path_factory):
    with closing(Tocsin(tmp_path_factory.mktemp("node"))) as node:
        return node.start().client.get("/api/openapi.json").json()


def test_routes_parameters_and_fields_remain(openapi):
    assert list(breaking_changes(read_json(LATEST, "openapi"), openapi)) == []


def test_schemas_keep_their_names(openapi):
    released = read_json(LATEST, "openapi")["components"]["schemas"]
    assert released.keys() - openapi["components"]["schemas"].keys() == RENAMED_SCHEMAS


def test_the_comparison_detects_each_kind_of_break():
    broken = read_json(LATEST, "openapi")
    paths = broken["paths"]
    del paths["/api/v1/monitors"]["get"]
    paths["/api/v1/jobs"]["get"]["operationId"] = "renamed"
    cluster = paths["/api/v1/cluster"]["get"]
    cluster["parameters"] = [
        *cluster.get("parameters", ()),
        {"in": "query", "name": "region", "required": True},
    ]
    response = resolve(broken, cluster["responses"]["200"]["content"]["application/json"]["schema"])
    replication = resolve(broken, response["properties"]["replication"]["anyOf"][0])
    del replication["properties"]["leader"]
    assert set(breaking_changes(read_json(LATEST, "openapi"), broken)) == {
        "GET /api/v1/monitors was removed",
        "GET /api/v1/jobs has another operationId",
        "GET /api/v1/cluster: query parameter region became required",
        "GET /api/v1/cluster: 200 application/json replication.leader was removed",
    }


def usages(command, path):
    yield path
    for parameter in command.params:
        yield from (f"{path} {option}" for option in (*parameter.opts, *parameter.secondary_opts))
    for name in getattr(command, "commands", {}):
        _, subcommand, _ = command.resolve_command(command.context_class(command), [name])
        yield from usages(subcommand, f"{path} {name}")


def test_commands_and_options_remain():
    commands = read_json(LATEST, "commands")
    options = {f"{path} {name}" for path in commands for name in commands[path] if name[0] == "-"}
    assert {*commands, *options} - set(
        usages(typer.main.get_command(app), "tocsin")
    ) <= REMOVED_USAGES


def public_names():
    """Yield the path of each public name of the library, with the object that it names."""
    subjects = {
        name: getattr(tocsin, name) for name in (*tocsin.client.__all__, "Node", "scheduled")
    }
    yield from subjects.items()
    for kind in (tocsin.Client, tocsin.AsyncClient):
        client = kind("http://127.0.0.1:1", key="unused")  # It sends no request.
        for group in ("jobs", "executions", "monitors", "pools"):
            subjects[f"{kind.__name__}.{group}"] = type(getattr(client, group))
    for path, subject in subjects.items():
        for name in dir(subject) if inspect.isclass(subject) else ():
            yield f"{path}.{name}", inspect.getattr_static(subject, name, None)


def test_library_names_and_parameters_remain():
    released, current = read_json(LATEST, "signatures"), dict(public_names())
    assert released.keys() - current.keys() == set()
    removed = [
        f"{path}({parameter})"
        for path, parameters in released.items()
        for parameter in parameters
        if not isinstance(current[path], EnumType)  # Python's own signature, which it has changed
        and parameter not in inspect.signature(current[path]).parameters
    ]
    assert removed == []
