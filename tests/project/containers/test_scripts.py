"""Scripts in the container of the root ``compose.yaml``, and on a runner beside it."""

import re
import shlex
import shutil
from contextlib import closing

import pytest

from tests.project.containers.docker_host import NEEDS, DockerHost
from tests.project.containers.docker_page import EXEC, PAGE, add_channel, follow, start
from tests.project.manual.pages import blocks, section
from tests.support.channels.service import Answer
from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import Host

pytestmark = [pytest.mark.exhaustive, pytest.mark.alone, pytest.mark.needs(*NEEDS)]

ADD_PROGRAMS = "Add `pg_dump` or another program"

DUMP = "pg_dump --host 127.0.0.1 app | gzip > /backups/app.sql.gz\necho finished\n"
"""No PostgreSQL server runs in the container, so the dump fails."""


def run_script(host, name, script, *options, runner="server", succeeds=True):
    """Create a job from a file on Docker's host, run it, and return what the run printed."""
    host.append(name, script)
    create = shlex.join(["jobs", "create", name, "--on-demand", "--runner", runner, *options])
    host.shell(f"docker compose exec -T tocsin tocsin {create} --script - < {name}")
    return host.shell(f"{EXEC} tocsin jobs trigger {name} --wait", succeeds=succeeds)


def wait_for_alert(receiver, job):
    def find_alerts():
        alerts = [call.raw.decode() for call in receiver.service.asked if call.path == "/alert"]
        return [alert for alert in alerts if job in alert]

    return wait_until(find_alerts, f"an alert about {job}")[0]


def add_programs(host):
    [override] = [text for name, text in blocks(section(PAGE, ADD_PROGRAMS)) if name == "yaml"]
    host.append("compose.override.yaml", override)


@pytest.fixture
def api(host, receiver):
    """A running installation with a channel, and the page's script as the job ``export``."""
    follow(host, "Change settings")
    api = start(host)
    add_channel(api)
    assert "warning" not in follow(host, "Run a script").lower()
    return api


@pytest.fixture(scope="module")
def downloaded_programs(engine, source, tmp_path_factory):
    """The derived image is in the build cache, because a test's network has no way out."""
    clone = shutil.copytree(source, tmp_path_factory.mktemp("derived") / "clone")
    host = DockerHost(engine, None, clone)
    add_programs(host)
    with engine.downloading():
        host.shell("docker build --tag tocsin-base . && docker compose build")
        engine.docker("rmi", "tocsin-base")


def test_the_script_of_the_page_saves_a_download_and_alerts_if_that_fails(host, api, receiver):
    receiver.service.first.append(Answer(200, "all rows"))
    host.shell(f"{EXEC} tocsin jobs trigger export --wait")
    assert host.shell(f"{EXEC} sh -c 'zcat /backups/export-*.gz'") == "all rows"

    receiver.service.first.append(Answer(500))
    host.shell(f"{EXEC} tocsin jobs trigger export --wait", succeeds=False)
    assert "returned error: 500" in wait_for_alert(receiver, "export")


def test_a_failed_dump_before_gzip_alerts_in_the_derived_image(
    downloaded_programs, host, api, receiver
):
    script = f"#!/bin/bash\nset -eo pipefail\n{DUMP}"
    run_script(host, "stock-image", script, succeeds=False)
    assert "pg_dump: command not found" in wait_for_alert(receiver, "stock-image")

    add_programs(host)
    follow(host, ADD_PROGRAMS)
    assert host.shell(f"{EXEC} id -u") == "10001\n"
    assert "(PostgreSQL) 15." in host.shell(f"{EXEC} pg_dump --version")
    assert "finished" not in run_script(host, "nightly-dump", script, succeeds=False)
    assert "Connection refused" in wait_for_alert(receiver, "nightly-dump")
    # It is `pipefail` that fails the run: gzip alone succeeds.
    assert "finished" in run_script(host, "careless", f"#!/bin/bash\nset -e\n{DUMP}")


def test_python_and_perl_run_from_their_first_lines_and_leave_no_file(host, api):
    # Each result depends on an option that only the first line gives.
    python = "#!/usr/bin/env python3 -O\nimport sys\nprint(sys.argv[1], __debug__, __file__)"
    assert "first False /data/" in run_script(host, "python", python, "--arg", "first")
    perl = '#!/usr/bin/perl -w\nprint "$ARGV[0] $^W $0\\n";'
    assert "second 1 /data/" in run_script(host, "perl", perl, "--arg", "second")
    assert host.shell(f"{EXEC} find /data -path '*/scripts/*'") == ""


@pytest.mark.needs("python39", "curl")
def test_a_runner_on_the_host_is_set_up_by_the_printed_commands(host, receiver, tmp_path):
    host.append(".env", "TOCSIN_PORT=9000")
    follow(host, "Change settings")
    api = start(host)
    add_channel(api)
    output = follow(host, "Use a runner on the host")
    [download] = re.findall(r"curl .*", output)
    [setup] = re.findall(r"sudo (python3 .*\n.*)TOKEN", output)
    [token] = re.findall(r"tcs_enrol_\S+", output)

    with closing(Host(tmp_path / "runner")) as runner:
        # With --root, the setup leaves this machine alone, and starts no service.
        host.shell(f"{download}\n{setup}{token} --allow-any-command --root {runner.folder}")
        runner.config = runner.folder / "etc/tocsin/runner.toml"
        runner.program = [runner.folder / "usr/local/bin/tocsin"]
        unit = (runner.folder / "etc/systemd/system/tocsin-runner.service").read_text()
        [options] = re.findall(r"(?m)^ExecStart=.*runner\.key(.*)", unit)
        runner.start([], "", *options.split()).wait_for_log("runner.connected")

        script = "#!/bin/bash\nset -eo pipefail\ndocker exec tocsin-single-tocsin-1 "
        engine = [f"--env={name}={value}" for name, value in host.engine.env.items()]
        assert "10001" in run_script(host, "inside", f"{script}id -u", *engine, runner="docker")
        dump = f"{script}pg_dump | gzip >/dev/null"
        run_script(host, "host-dump", dump, *engine, runner="docker", succeeds=False)
        assert "host-dump" in wait_for_alert(receiver, "host-dump")
