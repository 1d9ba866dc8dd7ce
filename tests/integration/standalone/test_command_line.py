"""The single file, the runner's options and local file, and the systemd unit."""

import re

import pytest
import typer

import tocsin
from tests.integration.standalone.programs import NOWHERE, ROOT, run
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import tocsin_command
from tocsin.cli.main import app
from tocsin.standalone.runner.config import MAX_COMMANDS, ConfigError, parse_config

pytestmark = pytest.mark.needs("linux")


@pytest.mark.needs("python39")
@pytest.mark.parametrize("name", ["exec", "runner"])
def test_the_single_file_has_the_options_of_the_installed_command(host, name):
    options = {one for p in typer.main.get_command(app).commands[name].params for one in p.opts}
    shown = run(host.program, name, "--help")
    assert shown.returncode == 0
    assert set(re.findall(r"--\w[\w-]*", shown.stdout)) - {"--help"} == options - {"command"}
    assert max(map(len, shown.stdout.splitlines())) <= 80


@pytest.mark.needs("python39")
def test_version_and_wrong_usage(host):
    assert run(host.program, "--version").stdout == f"tocsin {tocsin.__version__}\n"
    for args in [], ["jobs", "list"], ["exec", "--monitor", "x"]:
        done = run(host.program, *args)
        assert (done.returncode, done.stdout, done.stderr[:6]) == (2, "", "Usage:")


@pytest.mark.slow
@pytest.mark.needs("python39")
@pytest.mark.parametrize("before", [[], ["--key", "key"]])
def test_the_installed_command_is_the_same_runner(host, node, before):
    host.define(ok="true")
    host.program = [*tocsin_command(), *before]
    host.start([node.url], "wrong" if before else node.key)
    assert node.offer("ok").wait()["exit_code"] == 0


@pytest.mark.slow
@pytest.mark.needs("python39")
def test_wrong_options_are_named(host):
    base = ["runner", "--state-dir", host.state]
    for args, key, message in (
        ([], "key", "no server: pass --server URL"),
        (["--server", NOWHERE], "", "no key: pass --key-file FILE"),
        (["--server", NOWHERE, "--key-file", host.folder / "no"], "key", "must be readable"),
        (["--server", "ftp://127.0.0.1"], "key", "is not a URL such as"),
        (["--server", f"127.0.0.2:{REFUSED}"], "key", "use https://, or pass --allow-http"),
        (["--max-runs", "0"], "key", "from 1 to 256"),
        (["--config", host.folder / "no"], "key", "cannot find"),
    ):
        config = [] if "--config" in args else ["--config", host.config]
        done = run(host.program, *base, *config, *args, TOCSIN_KEY=key)
        assert (done.returncode, done.stderr.count("\n")) == (2, 1)
        assert message in done.stderr
    assert not host.state.exists()


@pytest.mark.needs("python39")
def test_a_state_directory_has_one_runner(host, node):
    host.start([node.url], node.key).wait_for_log("runner.connected")
    options = ["--config", host.config, "--state-dir", host.state, "--server", node.url]
    done = run(host.program, "runner", *options, TOCSIN_KEY=node.key)
    assert done.returncode == 1
    assert "another runner uses" in done.stderr


@pytest.mark.needs("python39")
def test_check_lists_commands_and_finds_missing_users_and_open_permissions(host):
    host.define(one="true", other={"argv": ["true"], "user": "missing"})
    done = run(host.program, "runner", "--config", host.config, "--check")
    assert (done.returncode, done.stdout.split()[:3]) == (2, ["one", "runs", "as"])
    assert "commands.other: this host has no user missing" in done.stderr
    host.config.chmod(0o666)
    assert "chmod go-w" in run(host.program, "runner", "--config", host.config, "--check").stderr


@pytest.mark.needs("python39")
def test_check_finds_missing_programs_and_directories(host):
    host.define(
        relative={"argv": ["bin/env"], "directory": "/usr"},
        path={"argv": ["env"], "env": {"PATH": "/missing"}},
        shell={"script": "true", "shell": str(host.config)},
        folder={"script": "true", "directory": "/missing"},
    )
    done = run(host.program, "runner", "--config", host.config, "--check")
    assert (done.returncode, done.stdout.split()[:3]) == (2, ["relative", "runs", "as"])
    assert [line.partition(": commands.")[2] for line in done.stderr.splitlines()] == [
        "path: there is no executable file env in PATH=/missing",
        f"shell: there is no executable file {host.config}",
        "folder: this host has no directory /missing",
    ]


@pytest.mark.slow
@pytest.mark.needs("python39")
def test_check_finds_syntax_errors_and_runs_nothing(host):
    host.define(
        valid="true",
        perl={"script": "'", "shell": "/bin/true"},
        quote="echo 'a",
        brackets={"script": "[[ a || exit 0; b ]] && true", "shell": "/bin/bash"},
    )
    done = run(host.program, "runner", "--config", host.config, "--check")
    problems = [line.split(": ")[2:4] for line in done.stderr.splitlines()]
    assert (done.returncode, host.ledger()) == (2, [])
    assert problems == [
        ["commands.quote", "/bin/sh rejects the script"],
        ["commands.brackets", "/bin/bash rejects the script"],
    ]


@pytest.mark.needs("python39")
def test_files_from_a_windows_editor_are_read(host, node):
    key = host.folder / "key"
    key.write_text(f"{node.key}\n", "utf-8-sig", newline="\r\n")
    text = '[commands.two]\nscript = """\necho one\necho two\n"""\n'
    host.config.write_text(text, "utf-8-sig", newline="\r\n")
    host.start([node.url], "", "--key-file", key)
    started = node.offer("two")
    assert (started.wait()["exit_code"], started.output) == (0, "one\ntwo\n")


def test_a_file_may_not_have_more_commands_than_the_server_accepts():
    lines = [f"commands.c{number}.script = 'x'" for number in range(MAX_COMMANDS + 1)]
    assert len(parse_config("\n".join(lines[1:])).commands) == MAX_COMMANDS
    with pytest.raises(ConfigError, match="there are 2,001, and a runner can have 2,000"):
        parse_config("\n".join(lines))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "commands.a: needs either script or argv"),
        ("script = 'x'\nargv = ['x']", "commands.a: needs either script or argv"),
        ("argv = ['x']\nshell = 'sh'", "commands.a.shell: applies only to script"),
        ("argv = 'ls -l'", "commands.a.argv: must be a list"),
        ("argv = []", "commands.a.argv: must be a program"),
        ("script = x", r"not valid TOML: .*line 2"),
        ("script = 'x'\nenv.N = 1", "commands.a.env: N must be a string"),
        ("script = 'x'\nsecret_env = ['PW']", "commands.a.secret_env: entry 1 is not the name"),
        ("script = 'x'\nenv = {'PW=hunter2' = ''}", "commands.a.env: 'PW=[*]+' is not the name"),
        ("script = 'x'\ndirectory = 'srv'", "commands.a.directory: must be an absolute path"),
        ("script = 'x'\ntimeout = 'soon'", "commands.a.timeout: must be a duration"),
        ("script = 'x'\ntimeout = nan", "commands.a.timeout: must be a duration"),
        ("script = 'x'\nsuccess_codes = [true]", "commands.a.success_codes: must be a list"),
        ("script = 'x'\nallow_args = ['*']", r"allow_args: '\*' is not a regular expression"),
        ("script = 'x'\nallow_stdin = 'no'", "commands.a.allow_stdin: must be true or false"),
        ("[commands.a.b]\nscript = 'x'", "quote a name that has a dot"),
        ("script = 'x'\n[commands.'a b']", "'a b' is not a name"),
        ("script = 'x'\n[command.b]", "command: unknown key; the keys are servers, commands"),
    ],
)
def test_a_mistake_in_the_file_is_named(text, message):
    with pytest.raises(ConfigError, match=message):
        parse_config(f"[commands.a]\n{text}")


@pytest.mark.parametrize(("text", "seconds"), [("'1h30m'", 5_400), ("'500ms'", 0.5), ("90", 90)])
def test_durations(text, seconds):
    config = parse_config(f"commands.a = {{ script = 'x', timeout = {text} }}")
    assert config.commands["a"].timeout == seconds


@pytest.mark.needs("python39")
@pytest.mark.needs("systemd-analyze")
def test_the_unit_is_valid_and_stops_only_the_runner(host):
    text = (ROOT / "deploy/systemd/tocsin-runner.service").read_text()
    assert "\nKillMode=process\n" in text
    unit = host.folder / "tocsin-runner.service"
    unit.write_text(text.replace("/usr/local/bin/tocsin", host.program[0]))
    done = run(["systemd-analyze"], "verify", "--man=no", unit)
    assert (done.returncode, done.stderr) == (0, "")
