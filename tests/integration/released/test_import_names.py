"""An import generates the names that earlier releases did, unless they collide."""

import json
import os
import subprocess
import sys

import pytest

from tests.cli.importers import import_samples as samples
from tests.cli.importers.importing import units
from tests.cli.importers.terraform_samples import LAMBDA, SCHEDULE, TERRAFORM
from tests.integration.released.releases import FORMATS, RELEASES, released_code

GOOGLE = {"schedule": "0 3 * * *", "name": "bill"}
TOKEN = {"oidcToken": {"serviceAccountEmail": "cron@shop.iam.example", "audience": "shop"}}
FILES = [
    *(samples.CRONTAB, samples.KUBERNETES, samples.APP_ENGINE, samples.VERCEL, samples.DKRON),
    *(samples.CLOUD_SCHEDULER, samples.EVENTBRIDGE, samples.TERRAFORM, samples.HEALTHCHECKS),
    TERRAFORM.format(name="bill", host="a.example", audience="one"),
    SCHEDULE.replace("NAME", 'name = "Nightly"'),
    json.dumps([GOOGLE | {"httpTarget": {"uri": "https://a.example", **TOKEN}}]),
    json.dumps([GOOGLE | {"pubsubTarget": {"topicName": "projects/p/topics/t", "data": "eA=="}}]),
    json.dumps({"Name": "a", "ScheduleExpression": "rate(1 hour)", "Target": {"Arn": LAMBDA}}),
    "@daily curl -u ann:x https://a.example/a\n@daily curl https://a.example/b?key=$API_TOKEN\n",
    units("ExecStart=/opt/sync"),
]
PROGRAM = """
import io, json, pathlib, re, sys, tomllib, contextlib, yaml
from tocsin.cli.main import run
found = []
for number, text in enumerate(json.load(sys.stdin)):
    pathlib.Path("input").write_text(text)
    for options in ([], ["--prefix", "shop"], ["--runner-file", f"{number}.toml"]):
        with open("output", "w") as output, contextlib.redirect_stdout(output):
            run(["import", "input", "--base", "https://shop.example", *options])
        output = pathlib.Path("output").read_text()
        sections = yaml.safe_load(output) or {}
        names = {kind: [one["name"] for one in some] for kind, some in sections.items()}
        names["secrets"] = re.findall(r"{{ secret\\.(\\S+) }}", output)
        file = pathlib.Path(f"{number}.toml")
        names["commands"] = file.exists() and list(tomllib.loads(file.read_text())["commands"])
        found.append(names)
json.dump(found, sys.stdout)
"""


def generated_names(folder, variables):
    folder.mkdir()
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        input=json.dumps(FILES),
        env=os.environ | variables,
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.exhaustive
@pytest.mark.parametrize("release", [release for release in RELEASES if FORMATS[release] >= 3])
def test_jobs_monitors_commands_credentials_and_secrets_keep_their_names(release, tmp_path):
    before = generated_names(tmp_path / "before", released_code(release, tmp_path))
    for kind in ("jobs", "monitors", "commands", "credentials", "secrets"):
        assert any(names.get(kind) for names in before)
    assert generated_names(tmp_path / "now", {}) == before
