"""Run ``tocsin import`` on a text, and build inputs for it."""

import json
import subprocess
import tomllib
from types import SimpleNamespace

import pytest
import yaml

from tocsin.cli.main import run


def drop_source(definition):
    """Remove the record of the temporary file, which every job and monitor must have."""
    del definition["metadata"]["imported_from"]
    if not definition["metadata"]:
        del definition["metadata"]
    return definition


@pytest.fixture(name="convert")
def convert_fixture(tmp_path, capfd, monkeypatch):
    monkeypatch.setattr("tocsin.standalone.adopt.cron_session.ETC", tmp_path / "etc")

    def convert(content, *options, name="input"):
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        status = run(["import", str(path), "--timezone", "UTC", *options])
        output, errors = capfd.readouterr()
        document = {"jobs": [], "monitors": [], **(yaml.safe_load(output) or {})}
        for one in document["jobs"] + document["monitors"]:
            drop_source(one)
        return SimpleNamespace(status=status, output=output, text=output + errors, **document)

    return convert


@pytest.fixture(name="runner_file")
def runner_file_fixture(tmp_path):
    return tmp_path / "host" / "runner.toml"


@pytest.fixture(name="move")
def move_fixture(convert, runner_file):
    def move(content, *options, **file):
        result = convert(content, "--runner-file", str(runner_file), *options, **file)
        text = runner_file.read_text() if runner_file.exists() else ""
        result.commands = tomllib.loads(text).get("commands", {})
        return result

    return move


def execute(command, **env):
    """Run an entry of the runner's file as its manual describes, without the runner's code."""
    argv = command.get("argv") or [command.get("shell", "/bin/sh"), "-c", command["script"]]
    return subprocess.run(
        argv,
        env={"PATH": "/usr/bin:/bin", **command.get("env", {}), **env},
        input=command.get("stdin", ""),
        capture_output=True,
        text=True,
        check=False,
    )


def units(service, timer="OnCalendar=daily", name="sync", folder="/etc/systemd/system"):
    return (
        f"# {folder}/{name}.timer\n[Timer]\n{timer}\n\n"
        f"# {folder}/{name}.service\n[Service]\nType=oneshot\n{service}\n"
    )


def cron_job(*command, namespace="shop", spec=(), job=(), **container):
    pod = {"spec": {"containers": [{"command": command, **container}]}}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "bill", "namespace": namespace},
        "spec": {
            "schedule": "*/5 * * * *",
            "jobTemplate": {"spec": {"template": pod, **dict(job)}},
            **dict(spec),
        },
    }


def manifests(*items):
    return {"apiVersion": "v1", "kind": "List", "items": items}


def dkron(executor, **config):
    return {"name": "bill", "schedule": "@daily", "executor": executor, "executor_config": config}
