"""One repository holds scripts and the values of each environment, and needs no other program."""

import json
import subprocess

import pytest

from tests.project.manual.pages import blocks, section, shell_commands
from tests.support.delivery.refused import REFUSED

SCRIPT = "#!/bin/bash\nset -eo pipefail\necho one\necho two\nfind /srv -mtime +7 -delete\n"
JOB = "jobs:\n  - name: a\n    schedule: {cron: '0 0 1 1 *'}\n"
WITH_VARIABLES = """\
x-unused: "{{ var.missing }}"
jobs:
  - name: a
    tags: "{{ var.tags }}"
    retry: {max_attempts: "{{ var.tries }}", factor: "1.5"}
    target:
      script_file: run.sh
      runner: [db]
      all_runners: "{{ var.all }}"
      env:
        DB: "{{var.host}}:{{ var.port }}"
        KEY: "{{ var.key }}"
        N: "4"
        PORT: "{{ var.port }}"
        V: "v{{ var.v }}"
        ESCAPED: "{{{{ var.host }}"
  - name: b
    schedule: {at: "2099-01-01T00:00:00+0000"}
    target: {command: "echo {{ var.of_terraform }}", shell: /bin/sh, runner: [db]}
  - name: c
    target: {url: "https://example.com", body: {args: ["{{ var.port }}"]}}
"""


def show(shell, name, *options):
    return json.loads(shell.run(*options, "jobs", "show", name, "--json"))


def git(*words):
    identity = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    subprocess.run(["git", *identity, *words], check=True, capture_output=True)


@pytest.mark.slow
@pytest.mark.needs("git")
def test_the_manuals_repository_goes_through_staging_and_production(shell, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = section("docs/jobs-as-code/apply.md", "Keep two environments in Git")
    for language, content in blocks(text):
        if language == "yaml":
            (tmp_path / content.split()[1]).write_text(content)
    (script := tmp_path / "scripts/cleanup.sh").parent.mkdir()
    script.write_text(SCRIPT)
    shell.text = shell.path.read_text()
    lines = [line.split()[1:] for line in shell_commands(text) if line.startswith("tocsin")]
    git("init")

    def deploy(message=None):
        if message:
            git("add", ".")
            git("commit", "-m", message)
        return [shell.run(*line) for line in lines[:2]]

    def both(name):
        return [show(shell, name, "--namespace", own) for own in ("staging", "production")]

    deploy("Add the job")
    staging, production = first = both("cleanup")
    assert (staging["target"]["command"], staging["target"]["runner"]) == (SCRIPT, ["staging"])
    assert [job["retry"]["max_attempts"] for job in first] == [1, 3]
    assert staging["target"]["env"] != production["target"]["env"]

    script.write_text(SCRIPT.replace("+7", "+0"))
    for plan in deploy("Change the script"):
        assert "-find /srv -mtime +7 -delete\n            +find /srv -mtime +0 -delete" in plan

    shell.edit("name: cleanup\n", "name: cleanup\n    status: paused\n")
    assert "status  active → paused" in deploy("Pause it")[1]
    assert [job["status"] for job in both("cleanup")] == ["paused", "paused"]
    git("revert", "--no-edit", "HEAD")
    deploy()

    shell.text = shell.path.read_text()
    shell.edit("name: cleanup\n", "name: tidy\n    renamed_from: cleanup\n")
    deploy("Rename it")
    assert [job["id"] for job in both("tidy")] == [job["id"] for job in first]
    git("revert", "--no-edit", "HEAD")
    assert all("delete" not in plan for plan in deploy())
    assert [(job["id"], job["status"]) for job in both("cleanup")] == [
        (job["id"], "active") for job in first
    ]
    assert "1 unchanged" in shell.run(*lines[1], "--check")


@pytest.mark.parametrize("command", [("apply",), ("jobs", "apply", "-f")], ids=" ".join)
def test_variables_keep_their_types_and_stay_out_of_scripts(shell, tmp_path, command):
    (tmp_path / "v.yaml").write_text("tags: [a, b]\nport: 5432\nhost: old\nkey: 007\nv: 1.10\n")
    (tmp_path / "run.sh").write_bytes("\ufeff#!/bin/sh\r\necho '{{ var.other }}'\r\n".encode())
    shell.write(WITH_VARIABLES)
    values = ("--vars", str(tmp_path / "v.yaml"), "--var", "host=a=b", "--var", "tries=4")
    shell.run(*command, str(shell.path), *values, "--var", "all=true")
    job = show(shell, "a")
    assert job["target"]["all_runners"] is True
    assert (job["tags"], job["retry"]["max_attempts"], job["retry"]["factor"]) == (
        ["a", "b"],
        4,
        1.5,
    )
    assert job["target"]["env"] == {
        "DB": "a=b:5432",
        "KEY": "007",
        "N": "4",
        "PORT": "5432",
        "V": "v1.10",
        "ESCAPED": "{{{{ var.host }}",
    }
    assert job["target"]["command"] == "#!/bin/sh\necho '{{ var.other }}'\n"
    assert show(shell, "b")["target"]["command"] == "echo {{ var.of_terraform }}"
    assert show(shell, "c")["target"]["body"] == {"args": [5432]}


@pytest.mark.parametrize(
    ("target", "message"),
    [
        ('log: "{{ var.hots }}"', "jobs.0.target.log uses the variable hots"),
        ('log: "to {{ var.hosts }}"', "must be text or a number"),
        ("script_file: missing.sh", "No such file"),
        ("script_file: empty.sh", "is empty"),
        ("script_file: hiding.sh", "add `shell: /bin/sh`"),
        ("script_file: [a]", "must be a path"),
        ("script_file: ../ok.sh, command: a", "takes the place of `command`"),
        ("script_file: ../../outside.sh", "is not one of the files in"),
        ("script_file: link.sh", "is not one of the files in"),
        ("script_file: ../.git/config", "is not one of the files in"),
        ("script_file: ../ok.sh", "cannot reach"),
    ],
)
def test_a_file_with_a_gap_stops_before_any_request(shell, tmp_path, target, message):
    (folder := tmp_path / "repository/jobs").mkdir(parents=True)
    (folder / "../.git").mkdir()
    files = {"../../outside.sh": SCRIPT, "../ok.sh": SCRIPT, "../.git/config": SCRIPT}
    files |= {"empty.sh": "", "hiding.sh": "dump | gzip\necho done\n", "v.yaml": "hosts: [a]"}
    for name, text in (files | {"a.yaml": f"{JOB}    target: {{{target}}}\n"}).items():
        (folder / name).write_text(text)
    (folder / "link.sh").symlink_to(tmp_path / "outside.sh")
    options = ("--vars", str(folder / "v.yaml"), "--server", f"http://127.0.0.1:{REFUSED}")
    status = 3 if message == "cannot reach" else 2
    printed = shell.run("apply", str(folder / "a.yaml"), *options, status=status)
    assert message in " ".join(printed.split())


def test_a_rehearsal_needs_no_script_of_the_earlier_file(shell, tmp_path):
    (tmp_path / "new.sh").write_text(SCRIPT)
    for name in ("old", "new"):
        target = f"    target: {{script_file: {name}.sh, runner: [db], user: app}}"
        (tmp_path / f"{name}.yaml").write_text(JOB + target)
    files = (str(tmp_path / "new.yaml"), "--against", str(tmp_path / "old.yaml"))
    shell.run("rehearse", *files, "--fail-on", "removed,added,moved")


def test_the_api_names_the_command_that_reads_a_scripts_file(shell):
    body = {"name": "a", "target": {"script_file": "a.sh", "runner": ["db"]}}
    assert "'tocsin apply'" in shell.server.post("/jobs", body, expect=422)["detail"]


def test_an_export_of_a_paused_pool_creates_it_paused(shell):
    shell.write("pools: [{name: db, concurrency: 1, status: paused}]")
    shell.apply()
    assert "status: paused" in shell.run("export")


@pytest.mark.slow
def test_a_new_time_for_a_parent_of_many_children_conflicts_with_nothing(shell):
    def write(hour):
        child = {"after": ["parent"], "target": {"log": f"at {hour}"}}
        jobs = [child | {"name": f"child-{number}"} for number in range(100)]
        parent = {"name": "parent", "schedule": {"cron": f"0 {hour} 1 1 *"}, "target": {"log": "x"}}
        shell.write(json.dumps({"owner": "shop", "jobs": [parent, *jobs]}))

    for hour in (1, 2):
        write(hour)
        assert "failed" not in shell.apply()
        assert shell.apply("--check").endswith("Plan: 101 unchanged\n")


@pytest.mark.parametrize("command", [("apply",), ("jobs", "apply", "-f")])
@pytest.mark.parametrize("script", ["script_file: run.sh", "command: '{text}', shell: /bin/sh"])
def test_a_script_that_expects_a_given_variable_is_refused(shell, tmp_path, command, script):
    (tmp_path / "run.sh").write_text(f"#!/bin/sh\n{(text := 'mkdir dumps/{{ var.stage }}')}\n")
    target = f"    target: {{{script.replace('{text}', text)}, runner: [db]}}"
    (file := tmp_path / "jobs.yaml").write_text(JOB + target)
    refused = shell.run(*command, str(file), "--var", "stage=production", status=2)
    assert 'env: {STAGE: "{{ var.stage }}"}' in " ".join(refused.split())
    shell.run(*command, str(file), "--var", "other=1")


TYPED = {
    "jobs.yaml": """\
x-version: &version 1.10
x-env: &env {PGPORT: 5432, UMASK: 0027}
jobs:
  - name: a
    target:
      {command: a, runner: [db], args: [*version, 1e3], env: {<<: *env, DEBUG: True, V: *version}}
  - name: b
    target: {url: "https://example.com", headers: {X-V: 1.10}, body: {env: {n: 1.10}}}
""",
    "jobs.json": """[
{"name": "a", "target": {"command": "a", "runner": ["db"], "args": [1.10, 1e3],
 "env": {"PGPORT": 5432, "UMASK": "0027", "DEBUG": "True", "V": 1.10}}},
{"name": "b", "target": {"url": "https://example.com", "headers": {"X-V": 1.10},
 "body": {"env": {"n": 1.10}}}}]""",
}


@pytest.mark.parametrize("name", TYPED)
def test_numbers_and_booleans_in_env_headers_and_args_are_the_typed_text(shell, tmp_path, name):
    (file := tmp_path / name).write_text(TYPED[name])
    shell.run("apply", str(file))
    command, call = (show(shell, job)["target"] for job in "ab")
    assert command["env"] == {"PGPORT": "5432", "UMASK": "0027", "DEBUG": "True", "V": "1.10"}
    assert (command["args"], call["headers"]) == (["1.10", "1e3"], {"X-V": "1.10"})
    assert call["body"] == {"env": {"n": 1.1}}
