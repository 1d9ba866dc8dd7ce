"""Sends a JSON or YAML example to the route that its fields belong to."""

import json
import re

import yaml

from tests.project.manual.pages import Unclassified
from tests.project.manual.sandbox import JOB, SIGNING_KEY
from tests.support.delivery.refused import REFUSED


def run_json(sandbox, text):
    """A block holds one object or several."""
    rest = sandbox.rewrite(text).strip()
    while rest:
        value, end = json.JSONDecoder().raw_decode(rest)
        _send(sandbox, value)
        rest = rest[end:].strip()


def run_yaml(sandbox, text):
    sandbox.last_file = sandbox.rewrite(text)
    value = yaml.safe_load(sandbox.last_file)
    sections = {"owner", "jobs", "monitors", "rules", "digests", "credentials"}
    if isinstance(value, dict) and value.keys() & sections:
        _create_secrets(sandbox, value)
        (sandbox.folder / "example.yaml").write_text(sandbox.last_file)
        sandbox.shell("tocsin apply example.yaml")
    else:
        _send(sandbox, value)


def _create_secrets(sandbox, value):
    for name in re.findall(r'(?:secret\.|"secret": ")([\w-]+)', json.dumps(value, default=str)):
        sandbox.request("PUT", f"/secrets/{name}", {"value": SIGNING_KEY})


def _send(sandbox, value):
    _create_secrets(sandbox, value)
    match value:
        case {"name": name, "kind": kind, "settings": settings}:
            if kind == "email":
                settings |= {"host": "127.0.0.1", "port": REFUSED}
            elif kind == "apprise":
                value["enabled"] = False  # It is not subject to the egress rules.
            elif "url" not in settings:
                settings.setdefault("api_url", sandbox.receiver.url(""))
            sandbox.request("PUT", f"/channels/{name}", value)  # Examples reuse names.
        case {"kind": _, "settings": _}:
            _send(sandbox, value | {"name": "example"})
        case {"channel": channel, "window": _}:
            sandbox.request("PUT", f"/channels/{channel}", sandbox.slack_channel(channel))
            sandbox.request("PUT", "/boards/example", value)
        case {"instance": _, "entries": _}:
            sandbox.request("PUT", "/sources/shop", value)
        case {"recurring": _}:
            sandbox.request("PUT", "/silences/example", value)
        case {"when": _}:
            sandbox.request("PUT", "/rules/example", value)
        case {"jobs": _, "since": _}:
            sandbox.request("POST", "/jobs:rehearse", value)
        case {"since": _, "until": _}:
            sandbox.request("POST", "/executions:retry", value)
        case {"status": _, "run": _}:
            sandbox.request("POST", "/monitors/sample/reports", value)
        case {"target": _}:
            sandbox.request("POST", "/jobs", {"schedule": JOB["schedule"]} | value)
        case {"retry": _}:
            _send(sandbox, value | {"target": JOB["target"]})
        case {"url": _}:
            _send(sandbox, {"target": value})
        case {"cron": _} | {"oncalendar": _} | {"every": _} | {"at": _}:
            _send(sandbox, {"schedule": value, "target": JOB["target"]})
        case _:
            raise Unclassified("no rule runs or exempts a definition with these fields")
