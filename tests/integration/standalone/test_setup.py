"""``tocsin runner setup`` below a root directory, against a real node."""

import os
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.chaos.installations import single_node
from tests.integration.standalone.programs import NOWHERE, ROOT, run
from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import Host
from tests.support.standalone.single_file import PYTHON
from tocsin.api.site.single_file import build_single_file
from tocsin.standalone.runner.templates import PROGRAM, UNIT, format_unit

pytestmark = pytest.mark.needs("linux", "python39")


@pytest.fixture
def server(tmp_path):
    (tmp_path / "node").mkdir()
    with single_node(tmp_path / "node", {}) as node:
        node.address = f"http://127.0.0.1:{node.port}"
        yield node


def new_token(server, **fields):
    return server.post("/enrolment-tokens", {"labels": ["db"], **fields})["token"]


def installed(host):
    paths = [one for name in ("etc", "usr") for one in (host.folder / name).rglob("*")]
    return {
        str(one.relative_to(host.folder)): (oct(one.lstat().st_mode)[-3:], one.lstat().st_ino)
        for one in paths
        if not one.is_dir()
    }


def test_one_command_sets_up_a_host_and_one_edit_adds_a_job(host, server):
    token = new_token(server, allow_schedules=True)
    options = ["--server", server.address, "--token", token, "--name", "db-1"]
    assert "runner db-1, labels: db" in host.set_up(*options, env={"NO_PROXY": "a, b"})
    files = installed(host)
    assert {name: mode for name, (mode, _) in files.items()} == {
        "etc/tocsin/runner.key": "600",
        "etc/tocsin/runner.toml": "600",
        "etc/tocsin/runner.env": "600",
        "etc/systemd/system/tocsin-runner.service": "644",
        "etc/systemd/system/multi-user.target.wants/tocsin-runner.service": "777",
        "usr/local/bin/tocsin": "755",
    }
    assert "NO_PROXY='a, b'\n" in host.config.with_suffix(".env").read_text()
    unit = (host.folder / UNIT[1:]).read_text()
    assert unit == (ROOT / "deploy/systemd/tocsin-runner.service").read_text()
    assert "wrote" not in host.set_up(*options) + host.set_up()
    assert installed(host) == files

    host.program = [str(host.folder / PROGRAM[1:])]
    host.start([], "").wait_for_log("runner.connected")
    added = host.config.with_suffix(".d") / "app.toml"
    added.write_text("[commands.backup]\nscript = 'true'\nschedule = '61 2 * * *'")
    problem = f"{added}: commands.backup.schedule.cron: "
    checked = run(host.program, "runner", "--config", host.config, "--check")
    assert (checked.returncode, problem in checked.stderr) == (2, True)
    wait_until(lambda: problem in server.get("/runners/db-1")["config_error"], "it is reported")

    added.write_text(added.read_text().replace("61", "0"))
    assert "At 02:00" in run(host.program, "runner", "--config", host.config, "--check").stdout
    wait_until(lambda: not server.get("/runners/db-1")["config_error"], "it is accepted")
    assert server.get("/jobs/db-1.backup")["managed_by"] == "db-1"


@pytest.mark.exhaustive
def test_mistakes_change_nothing_and_a_rebuilt_host_takes_over_with_a_new_key(
    host, server, tmp_path
):
    base = ["--server", server.address, "--name", "db-1"]
    host.set_up(*base, "--token", new_token(server))
    assert "delete " in host.set_up("--name", "db-2", status=1)
    assert "has other servers" in host.set_up("--server", NOWHERE, status=2)

    with closing(Host(tmp_path / "rebuilt")) as rebuilt:
        assert "already exists" in rebuilt.set_up(*base, "--token", new_token(server), status=1)
        assert "unknown, expired" in rebuilt.set_up(*base, "--token", "tcs_enrol_x", status=1)
        assert "pass --token" in rebuilt.set_up(*base, status=1)
        assert installed(rebuilt) == {}
        rebuilt.config.write_text("commands.kept.script = 'true'\n")
        (package := rebuilt.folder / PROGRAM[1:]).parent.mkdir(parents=True)
        package.write_text("the tocsin package")
        rebuilt.set_up(*base, "--token", server.post("/runners/db-1/rotate", expect=200)["key"])
        assert package.read_text() == "the tocsin package"
        assert f"ExecStart={PROGRAM}.pyz runner" in (rebuilt.folder / UNIT[1:]).read_text()
        rebuilt.start([], "")
        wait_until(lambda: server.get("/runners/db-1")["commands"] == ["kept"], "it connects")

        # The response to the enrolment was lost.
        key = rebuilt.config.with_suffix(".key")
        key.rename(f"{key}.new")
        assert "runner db-1" in rebuilt.set_up()

    revoked = host.config.with_suffix(".key").read_text()
    host.set_up("--name", "db-2", "--token", new_token(server))
    assert host.config.with_suffix(".key").read_text() != revoked


@pytest.mark.needs("systemd-analyze")
def test_the_unit_is_valid_with_any_path_to_the_program(tmp_path):
    (program := tmp_path / "my 100% python").symlink_to(sys.executable)
    unit = tmp_path / "tocsin-runner.service"
    unit.write_text(format_unit([str(program), "-m", "tocsin"], allow_http=True))
    done = run(["systemd-analyze"], "verify", "--man=no", unit)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("python", ["/p", "/usr/bin/python3", f"/opt/{'long' * 20}/bin/python3"])
def test_the_installed_program_starts_whatever_the_length_of_its_first_line(tmp_path, python):
    archive = build_single_file("1.2.3").partition(b"\n")[2]
    (program := tmp_path / "tocsin").write_bytes(f"#!{python}\n".encode() + archive)
    for interpreter in (PYTHON, sys.executable):
        assert run([interpreter, "-I", "-S", program], "--version").stdout == "tocsin 1.2.3\n"


@pytest.mark.needs("root")
def test_without_systemd_the_setup_fails_but_the_program_that_it_installed_runs(host, server):
    """Only a private mount namespace separates this from a real host; there is no ``--root``."""
    for name in ("changes", "bin"):
        (host.folder / name).mkdir()
    (host.folder / "download.pyz").write_bytes(build_single_file("1.2.3"))
    script = f"""
        set -e; cd {host.folder}
        # In a container, the temporary folder is an overlay, which cannot hold another's changes.
        mount -t tmpfs none changes; mkdir changes/etc changes/work
        mount -t overlay -o lowerdir=/etc,upperdir=changes/etc,workdir=changes/work overlay /etc
        mkdir -p /etc/tocsin
        for folder in /run /etc/tocsin; do mount -t tmpfs -o mode=755 none $folder; done
        mount --bind bin /usr/local/bin
        ln -s {PYTHON} /run/py
        /run/py download.pyz runner setup --server {server.address} --token "$0" || echo status $?
        {PROGRAM} --version
    """
    done = run(["unshare", "--mount", "sh", "-c", script, new_token(server)])
    assert done.stdout.endswith("status 1\ntocsin 1.2.3\n"), done.stderr
    assert "systemd is not running" in done.stderr


@pytest.mark.slow
def test_a_repeated_setup_replaces_saved_variables_and_keeps_other_lines(host, server):
    (certificate := host.folder / "ca.crt").write_text("a certificate")
    host.set_up("--server", server.address, "--token", new_token(server))
    saved = host.config.with_suffix(".env")
    saved.write_text("# Ours\nSSL_CERT_FILE=ca.crt\nno_proxy=old\nTZ=UTC\n")
    given = {"SSL_CERT_FILE": os.path.relpath(certificate), "SSL_CERT_DIR": "cas", "no_proxy": ""}
    host.set_up(env=given)
    lines = saved.read_text().splitlines()
    assert lines[:2] == ["# Ours", "TZ=UTC"]
    assert f"SSL_CERT_DIR={Path.cwd()}/cas" in lines
    assert "SSL_CERT_FILE=/etc/tocsin/runner-ca.crt" in lines
    assert "no_proxy" not in saved.read_text()
    assert saved.with_name("runner-ca.crt").read_text() == "a certificate"


@pytest.mark.slow
def test_an_upgrade_repairs_a_relative_path_that_was_saved(host, server, monkeypatch):
    monkeypatch.chdir(host.folder)
    Path("ca.crt").write_text("a certificate")
    host.set_up("--server", server.address, "--token", new_token(server))
    (saved := host.config.with_suffix(".env")).write_text("SSL_CERT_FILE=ca.crt\n")
    host.set_up()
    assert saved.read_text() == "SSL_CERT_FILE=/etc/tocsin/runner-ca.crt\n"


def test_check_fails_if_the_server_is_unreachable(host):
    host.define(backup={"script": "true", "schedule": "0 2 * * *"})
    host.config.with_suffix(".env").write_text(f"TOCSIN_SERVER='{NOWHERE}'")
    done = run(host.program, "runner", "--config", host.config, "--check", TOCSIN_KEY="key")
    assert done.returncode == 1
    assert f"cannot check the schedules: cannot reach {NOWHERE}" in done.stderr


def test_the_setup_allows_scripts_keeps_that_in_an_upgrade_and_forbids_them_again(host, server):
    unit = host.folder / UNIT[1:]
    shipped = (ROOT / "deploy/systemd/tocsin-runner.service").read_text()
    allowing = shipped.replace("runner.key\n", "runner.key --allow-any-command\n")
    options = ["--server", server.address, "--token", new_token(server), "--name", "db-1"]
    for words in ([*options, "--allow-any-command"], [], ["--allow-any-command"]):
        assert "run as root, unless the job names a user" in host.set_up(*words)
        assert unit.read_text() == allowing
    for words in (["--no-allow-any-command"], []):
        assert "do not run here; --allow-any-command allows them" in host.set_up(*words)
        assert unit.read_text() == shipped

    # The administrator has replaced the command, and has chosen another user.
    (drop_in := Path(f"{unit}.d/override.conf")).parent.mkdir()
    text = "[Service]\nUser=app\nExecStart=\nExecStart=/opt/tocsin runner \\\n  --max-runs 2"
    drop_in.write_text(f"{text} \\\n  --allow-any-command\nNice=5\n")
    assert "run as app\n" in host.set_up()
    assert "do not run here" in host.set_up("--no-allow-any-command")
    assert (drop_in.read_text(), unit.read_text()) == (f"{text}\nNice=5\n", shipped)
