"""Credentials are planted in every kind of resource, and searched for in every output."""

import json

import pytest

from tests.integration.nodes import ENV, cli
from tests.support.delivery.listener import listening
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import wait_until
from tocsin.channels.registry import all_kinds
from tocsin.channels.settings import SettingType
from tocsin.domain.resources.kinds import KINDS, plural
from tocsin.domain.targets.registry import TARGETS

MARK = "hunt3d"
"""Part of every planted value."""

YEARLY = {"cron": "0 0 1 1 *"}


def channels(value, receiver):
    """One channel of each kind, with the value in each secret setting and in each URL."""
    formats = {"slack": "xoxb-%s", "telegram": "123456:%s"}
    for kind in all_kinds(apprise=False).values():
        if kind.unavailable_reason:
            continue  # Apprise, whose one setting is secret.
        settings = {}
        for one in kind.settings:
            if one.name.startswith("oauth_"):
                continue  # They exclude a password.
            if one.form is SettingType.URL:
                settings[one.name] = receiver.url(f"/{kind.name}/{value}")
            elif one.form is SettingType.HEADERS:
                settings[one.name] = {"X-Team": value}
            elif one.secret:
                settings[one.name] = formats.get(kind.name, "%s") % value
            elif one.required:
                settings[one.name] = json.loads(one.example) if "[" in one.example else one.example
        if kind.name == "email":
            settings |= {"host": "127.0.0.1", "port": REFUSED, "user": "app"}
        yield {"name": kind.name, "kind": kind.name, "default": True, "settings": settings}


def planted(value, receiver, source):
    """Return a definition of each kind of resource, and a job for each kind of target."""
    text = f"connects to postgres://app:{value}@db/app"
    message = {
        "headers": {"X-Auth": value, "X-Functions-Key": value},
        "body": {"deep": [{"DB_PASSWD": value, "dsn": text}]},
    }
    labels = {"description": text, "metadata": {"token": value, "note": text}}
    targets = {
        "url": {"url": receiver.url(f"/target?sig={value}&page=2"), **message},
        "log": {"log": text},
        "function": {"function": "shop/clean-up", "path": f"/?sig={value}", **message},
        "sqs": {"sqs": receiver.url("/1/queue"), "credential": "aws", **message},
        "amqp": {
            "amqp": f"amqp://127.0.0.1:{REFUSED}/",
            "routing_key": "queue",
            "auth": {"type": "basic", "username": "app", "password": "{{ secret.STORED }}"},
            **message,
        },
        "command": {
            "command": "dump",
            "runner": ["db"],
            "args": ["--password", value],
            "env": {"DB_PASSWD": value, "DATABASE_URL": f"postgres://app:{value}@db/app"},
            "stdin": value,
        },
    }
    assert targets.keys() == {target.kind for target in TARGETS}
    targets["oauth"] = {"url": receiver.url("/target"), "credential": "oauth"}
    failing = {"schedule": YEARLY, "success": ["418"], "retry": {"max_attempts": 1}}
    origins = [receiver.url("")]
    resources = {
        "secret": [{"name": "EXTERNAL", "source": f"file:{source}"}],
        "channel": list(channels(f"{value}Chan", receiver)),
        "calendar": [{"name": "a", "description": text}],
        "rule": [{"name": "a", "when": {"names": [f"token={value}"]}}],
        "silence": [{"name": "a", "when": {"tags": ["none"]}, "reason": text}],
        "board": [{"name": "a", "channel": "slack", "title": text, "enabled": False}],
        "digest": [{"name": "a", "channel": "webhook", "title": text}],
        "credential": [
            {
                "name": "oauth",
                "type": "oauth2",
                "origins": origins,
                "token_url": receiver.url(f"/target/token?api_key={value}"),
                "client_id": "tocsin",
                "client_secret": "{{ secret.EXTERNAL }}",
                "parameters": {"resource": value},
            },
            {
                "name": "aws",
                "type": "aws",
                "origins": origins,
                "region": "eu-west-1",
                "access_key_id": "AKIAEXAMPLE",
                "secret_access_key": "{{ secret.STORED }}",
            },
        ],
        "pool": [{"name": "a", "concurrency": 1, "description": text}],
        "monitor": [{"name": "a", **labels}],
        "job": [
            {"name": name, "target": one, **failing, **labels} for name, one in targets.items()
        ],
    }
    return {plural(kind): resources[kind] for kind in KINDS}


@pytest.mark.slow
def test_no_output_shows_a_planted_credential(node, tmp_path):
    source = tmp_path / "sources" / "client"
    source.parent.mkdir()
    source.write_text(f"{MARK}External1")
    with listening() as receiver:
        tracing = {"OTEL_EXPORTER_OTLP_ENDPOINT": receiver.url(""), "no_proxy": "127.0.0.1"}
        sources = {"TOCSIN_SECRET_SOURCES": f"default=file:{source.parent}"}
        server = node(env=ENV | tracing | sources).start()
        server.client.put("/api/v1/secrets/STORED", json={"value": f"{MARK}Stored1"})
        old, new = (planted(f"a1{MARK}b2{age}", receiver, source) for age in ("Old", "New"))

        def send(route, resources, **options):
            return server.post(route, {"resources": resources, "owner": "o", **options}, expect=200)

        outputs = {"creation": send("/apply", old)}
        refused = [step for step in outputs["creation"]["steps"] if "error" in step]
        assert not refused, refused
        file = json.dumps({"owner": "o", **new})
        outputs["plan"] = cli(server, "apply", "-", "--plan", stdin=file)
        assert "sig=***&page=2" in outputs["plan"]
        outputs["update"] = send("/apply", new)
        for damage in ("\\n", "{{", " ://", "x" * 2_000):
            damaged = json.loads(json.dumps(new).replace("New", f"New{damage}"))
            errors = [step["error"] for step in send("/plan", damaged)["steps"] if "error" in step]
            assert errors
            outputs[f"errors {damage[:5]}"] = errors

        failure = {"status": "failed", "error": f"PGPASSWORD={MARK}x1 pg_dump failed"}
        server.client.post("/api/v1/monitors/a/reports", json=failure).raise_for_status()
        for job in new["jobs"]:
            if "url" in job["target"]:
                run = server.client.post(f"/api/v1/jobs/{job['name']}/trigger").json()["id"]
                outputs[f"trial {job['name']}"] = server.post("/jobs:try", job, expect=200)
                wait_until(lambda run=run: server.get(f"/executions/{run}")["attempts"], "a call")
                outputs[f"preview {job['name']}"] = server.get(f"/executions/{run}/request")
                outputs[f"execution {job['name']}"] = server.get(f"/executions/{run}")

        def received(prefix):
            return "".join(str(one.body) for one in receiver.seen if one.target.startswith(prefix))

        wait_until(
            lambda: all(x in received("/webhook") for x in ("pg_dump", "oauth", "/target")),
            "alerts",
        )
        for channel in new["channels"]:
            outputs[f"test {channel['name']}"] = server.client.post(
                f"/api/v1/channels/{channel['name']}/test"
            ).json()
        outputs |= {path: server.get(path) for path in ("/channels", "/incidents", "/alerting")}
        outputs["deletion"] = send("/apply", {}, prune=True)
        outputs["audit"] = server.get("/audit", limit=500)
        actions = {entry["action"] for entry in outputs["audit"]["items"]}
        assert {f"{kind}.delete" for kind in KINDS} <= actions
        server.terminate()  # Flushes the spans and the log.
        outputs |= {"log": server.log(), "spans": received("/v1/traces")}
        assert "execution" in outputs["spans"]
        # A channel's own credential may be part of what it sends.
        alerts = "".join(received(f"/{channel['name']}") for channel in new["channels"])
        outputs["alerts"] = alerts.replace(f"{MARK}b2NewChan", "").replace(f"{MARK}b2OldChan", "")

    leaks = {
        name: text[max(0, at - 120) : at + 30]
        for name, output in outputs.items()
        if (at := (text := str(output)).find(MARK)) >= 0
    }
    assert leaks == {}
