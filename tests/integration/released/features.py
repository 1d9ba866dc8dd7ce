"""Every field, kind and value that a stored definition can have, read from the declarations.

A feature is ``(resource, selector, within)``, as in ``tocsin.domain.formats``.
"""

import re

from pydantic import TypeAdapter

from tocsin.channels.registry import all_kinds
from tocsin.domain.executions.retry_policy import NETWORK_KINDS
from tocsin.domain.schedule import KIND_NAMES
from tocsin.services.jobs.targets.registry import SCHEMAS

NOT_GUARDED = {
    "owner",  # Only clients interpret it.
    "scheduler",  # A status report; registration creates a monitor.
}
NOT_STORED = {"preset", "defaults", "use_defaults"}
CREATED_BY_POST = ("/api/v1/keys", "/api/v1/runners", "/api/v1/people")
SCHEDULE_FIELDS = {"job": "schedule", "monitor": "schedule", "silence": "recurring"}


def resolve(document, node):
    while "$ref" in node:
        reference, node = node["$ref"], document
        for part in reference.split("/")[1:]:
            node = node[part]
    return node


def selectors(document, schema, path=""):
    """Yield the path of each field of a schema, and ``path=value`` for each enumerated value."""
    schema = resolve(document, schema)
    for value in schema.get("enum", [schema["const"]] if "const" in schema else []):
        yield f"{path}={value}"
    nested = [one for keyword in ("anyOf", "oneOf", "allOf") for one in schema.get(keyword, ())]
    for one in nested + ([schema["items"]] if "items" in schema else []):
        yield from selectors(document, one, path)
    for name, child in schema.get("properties", {}).items():
        child_path = f"{path}.{name}".lstrip(".")
        yield child_path
        yield from selectors(document, child, child_path)


def request_fields(openapi):
    """Yield each resource with the selectors of the requests that store it."""
    for path, methods in openapi["paths"].items():
        found = re.fullmatch(r"/api/v1/([\w-]+)s(/\{\w+\})?", path.replace("people", "persons"))
        operation = methods.get("post" if path in CREATED_BY_POST else "put")
        if found and operation and found[1] not in NOT_GUARDED:
            schema = operation["requestBody"]["content"]["application/json"]["schema"]
            for selector in {"", *selectors(openapi, schema)} - {"name"}:
                if selector.partition("=")[0] not in NOT_STORED:
                    yield found[1], selector


def declared_features(openapi):
    features = {
        (resource, selector, "")
        for resource, selector in request_fields(openapi)
        if not (resource == "job" and selector.startswith("target."))  # Listed by kind below.
    }
    features |= {("job", f"retry.on={kind}", "") for kind in NETWORK_KINDS}
    for resource, field in SCHEDULE_FIELDS.items():
        features |= {(resource, f"{field}.{kind}", "") for kind in KIND_NAMES}
    for target in SCHEMAS:
        schema, kind = TypeAdapter(target.request).json_schema(), f"target.{target.kind}"
        for selector in selectors(schema, schema, "target"):
            features.add(("job", selector, "" if selector == kind else kind))
    for name, channel in all_kinds(apprise=True).items():
        kind = f"kind={name}"
        features.add(("channel", kind, ""))
        for setting in channel.settings:
            path = f"settings.{setting.name}"
            for selector in (path, *(f"{path}={choice}" for choice in setting.choices)):
                features.add(("channel", selector, kind))
    return features
