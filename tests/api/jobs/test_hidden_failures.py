"""Saving a job whose shell text hides its failures gives a warning, and saves the job."""

import pytest

from tests.api.harness import JOBS
from tocsin.api.jobs import responses

PIPELINE = "pg_dump shop | gzip > shop.gz"
BASH = "`#!/bin/bash` and `set -eo pipefail`"
HIDES = "its '|' hides a failure of the command before it. "


def job(name, command=PIPELINE, shell="/bin/sh"):
    target = {"command": command, "shell": shell, "runner": ["db"]}
    return {"name": name, "schedule": {"cron": "0 0 1 1 *"}, "target": target}


async def warning(api, method, path, body=None, status=200):
    response = await api.ask(method, f"{JOBS}{path}", json=body, status=status)
    return response.headers.get("tocsin-warning", "")


async def test_each_way_to_save_a_job_warns_and_reading_it_does_not(api):
    expected = HIDES + "Set its shell to /bin/bash, and begin the line with 'set -o pipefail;'"
    assert await warning(api, "POST", "", job("a"), 201) == expected
    assert await warning(api, "PUT", "/b", job("b"), 201) == expected
    assert "Add -f to curl" in await warning(api, "PUT", "/b", job("b", "curl -s a.example"))
    patch = {"target": {"command": "flock -n -E 0 lock work"}}
    assert 'overlap = "skip"' in await warning(api, "PATCH", "/a", patch)
    assert await warning(api, "GET", "/a") == await warning(api, "POST", "/a/pause") == ""


@pytest.mark.parametrize(
    ("command", "shell", "warns"),
    [
        (f"set -o pipefail; {PIPELINE}", "/bin/bash", False),
        ("pg_dump shop \\\n  | gzip\n", "/bin/bash", True),
        ("cat <<END\na | b\nEND", "/bin/sh", False),
        ("a(); b()", "/usr/bin/python3", False),
        ("backup", None, False),
    ],
)
async def test_only_a_line_for_a_posix_shell_is_read(api, command, shell, warns):
    assert bool(await warning(api, "POST", "", job("a", command, shell), 201)) == warns


@pytest.mark.parametrize(
    ("script", "shell", "cure"),
    [
        ("cd /srv\n./backup\necho done", "/bin/sh", "set -e"),
        ("#!/bin/bash -e\ncd /srv\n./backup", "/bin/bash", ""),
        ("#!/usr/bin/env -S bash -x -e\ncd /srv\n./backup", None, ""),
        ("#!/bin/bash -e\ncd /srv\n./backup", "/usr/local/bin/bash", "set -e"),
        ("#!/bin/bash\nset -e\n./backup", "/bin/sh", ""),
        ("#!/bin/bash\nset -e\n./backup", "/bin/dash", "set the job's shell"),
        ("\n#!/bin/bash\nset -e\n./backup", "/bin/sh", "remove the space"),
        ("#!/usr/bin/env python3\nimport os\nprint(1 | 2)", "/bin/sh", ""),
        (f"set -e\n{PIPELINE}\nrm old", "/bin/sh", BASH),
        (f"set -e\n{PIPELINE}", "/bin/bash", BASH),
        (f"cd /srv || exit 1\n{PIPELINE}", "/bin/sh", BASH),
        (f"#!/bin/sh\n{PIPELINE}", None, BASH),
        (f"#!/bin/bash -e\n# pipefail is off\ncd /srv\n{PIPELINE}", None, BASH),
        (f'set -e\ncd /srv\nsize="$({PIPELINE})"', "/bin/sh", BASH),
        (f"set -e\ncat <<END\na\nEND\n{PIPELINE}", "/bin/sh", BASH),
        (f"#!/bin/bash\n{PIPELINE}", None, "set -o pipefail"),
        (f"# Nightly\n{PIPELINE}", "/bin/sh", "Set its shell to /bin/bash"),
        (f"#!/bin/bash -eo pipefail\n{PIPELINE}", None, ""),
        (f"#!/bin/bash\nset -eo pipefail\n{PIPELINE}\nrm old", None, ""),
        ("#!/bin/bash\nset -eo pipefail\ncurl -s a.example\n", None, "Add -f to curl"),
        ("set -e\ngrep -E 'a|b' log # c | d\nwork || exit\ncat <<E\n|\nE", "/bin/sh", ""),
        ("#!/usr/bin/env bash\r\nset -euo pipefail\r\n./backup", "/bin/bash", ""),
        ("cd /srv || exit 1\n./backup", "/bin/sh", ""),
        ("# Nightly\n./backup\n", "/bin/sh", ""),
        (
            "set -e\ncase $1 in\n a|b) work;;\nesac\n[[ $1 =~ (a|b) ]]\necho $((1|2))",
            "/bin/bash",
            "",
        ),
        ("./dump\n./upload\n#!/bin/bash\nset -eo pipefail\n", "/bin/bash", "commands before it"),
        ("./dump || exit\n./upload\nset -e", "/bin/bash", "commands before it"),
        ("#!/bin/bash\n./dump\nset -e\n./upload", None, "commands before it"),
        (f"#!/bin/bash -e\n{PIPELINE}\nset -o pipefail\nrm old", None, "'|' hides"),
        (f"#!/bin/bash -e\ncd /srv\nset -o pipefail\n{PIPELINE}", None, ""),
        ("#!/bin/bash\nDB=shop\nsource /etc/profile\nset -e\n./dump\n./upload", None, ""),
        ('#!/bin/bash\n[ -n "$1" ] || exit 2\nset -e\n./dump\n./upload', None, ""),
        (f"#!/bin/bash\ndump() {{\n{PIPELINE}\n}}\nset -eo pipefail\ndump\nrm old", None, ""),
        ("#!/bin/bash\n[[ -n $DEBUG ]] && set -x\nset -e\n./dump\n./upload", None, ""),
        ("cd /srv &&\n./backup &&\nrm old", "/bin/sh", ""),
        ("import sys\nsys.stdout.write('x')", "/usr/bin/python3", ""),
    ],
)
async def test_a_script_warns_if_it_goes_on_after_an_error_or_gets_another_shell(
    api, script, shell, cure
):
    text = await warning(api, "POST", "", job("a", script, shell), 201)
    assert cure in text
    assert bool(text) == bool(cure)


@pytest.mark.parametrize(("method", "status"), [("POST", 201), ("PUT", 200)])
async def test_a_batch_names_the_jobs_among_its_first_shell_texts(api, monkeypatch, method, status):
    monkeypatch.setattr(responses, "MAX_CHECKED_JOBS", 3)
    jobs = [job("named", "backup", None), job("fine", "work"), *map(job, "abc")]
    text = await warning(api, method, ":batch", {"jobs": jobs}, status)
    assert text.startswith(f"a: {HIDES}")
    assert text.endswith('; failures are also hidden in "b"')
    assert await warning(api, "PUT", ":batch", {"jobs": jobs}) == ""


@pytest.mark.parametrize(
    ("line", "shell"),
    [
        ("#!/bin/bash -e", "/bin/bash"),
        ("#! /usr/bin/perl -w\r", "/usr/bin/perl"),
        ("#!/usr/bin/env bash", "/bin/bash"),
        ("#!/usr/bin/env python3.12", "/usr/bin/python3.12"),
        ("#!/usr/bin/env -S LC_ALL=C node --no-warnings", "/usr/bin/node"),
    ],
)
async def test_a_script_without_a_shell_gets_the_program_of_its_first_line(api, line, shell):
    saved = await api.ask("POST", JOBS, json=job("a", f"{line}\nwork", None), status=201)
    assert saved.json()["target"]["shell"] == shell


@pytest.mark.parametrize(("chosen", "shell"), [(None, "/usr/bin/perl"), ("/bin/zsh", "/bin/zsh")])
async def test_a_new_first_line_replaces_only_a_shell_that_nobody_chose(api, chosen, shell):
    await api.ask("POST", JOBS, json=job("a", "#!/bin/bash\nwork", chosen), status=201)
    patch = {"target": {"command": "#!/usr/bin/perl\nwork"}}
    assert (await api.ask("PATCH", f"{JOBS}/a", json=patch)).json()["target"]["shell"] == shell


async def test_only_the_runners_file_sets_keep_background_for_a_named_command(api):
    body = job("a", "backup", None)
    body["target"]["keep_background"] = True
    (error,) = (await api.ask("POST", JOBS, json=body, status=422)).json()["errors"]
    assert (error["field"], error["code"]) == ("target.keep_background", "conflict")
