"""Jobs without a schedule, parameters and trigger URLs in the CLI, ``apply`` and the library."""

import re
from datetime import date

import httpx

from tests.support.processes.process import KEY
from tocsin.client import Client

FILE = """
jobs:
  - name: export
    params: {customer: {pattern: '\\d+'}, days: {default: 7}}
    target: {log: "{{ param.customer }} {{ param.days }} {{ fire_date }} {{ since }}"}
"""


def test_a_job_from_a_file_is_run_by_the_cli_the_library_and_its_url(server, shell):
    shell.write(FILE)
    shell.apply()
    url = re.search(r"http\S+", shell.run("jobs", "trigger-url", "export", "--new"))[0]
    exported = shell.run("export")
    shell.write(exported)
    assert "1 unchanged" in shell.apply()
    assert url[-20:] not in exported
    assert "customer (required), pattern \\d+" in shell.run("jobs", "show", "export")
    assert "none" in shell.run("jobs", "list", "--kind", "on_demand")
    options = ("--for", "2025-12-03", "--param", "customer=42", "--wait")
    run = shell.run("jobs", "trigger", "export", *options).split()[-1]
    assert "customer=42" in shell.run("runs", "show", run)
    assert httpx.post(url, json={"customer": 7}, trust_env=False).status_code == 202
    shell.run("jobs", "update", "export", "--param", "customer=1", "--every", "30d")
    assert "No schedule" in shell.run("jobs", "update", "export", "--on-demand")
    with Client(f"127.0.0.1:{server.port}", key=KEY) as client:
        run = client.jobs.trigger("export", params={"days": 3}, fire_time=date(2025, 12, 3))
        run = client.executions.wait(run.id, timeout=60)
        assert (run.params, run.since.day) == ({"customer": "1", "days": "3"}, 2)
        assert client.jobs.create_trigger_url("export") != url
        client.jobs.revoke_trigger_url("export")
    assert "has no trigger URL" in shell.run("jobs", "trigger-url", "export")
