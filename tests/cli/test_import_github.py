"""Scheduled workflows of GitHub Actions."""

import re
from textwrap import dedent

import pytest
import yaml

from tests.cli.import_samples import WORKFLOW
from tests.cli.importing import convert_fixture

convert = convert_fixture

URL = ("--set", "SHOP_URL=https://shop.example")


def workflow(*steps, **job):
    jobs = {
        "work": {"steps": [{"run": one} if isinstance(one, str) else one for one in steps], **job}
    }
    return {"on": {"schedule": [{"cron": "0 2 * * *"}]}, "jobs": jobs}


def test_each_curl_step_becomes_a_job_on_its_own_schedule(convert):
    result = convert(WORKFLOW, *URL)
    bill, report = result.jobs
    assert bill == {
        "name": "bill",
        "schedule": {"cron": "0 2 * * *", "timezone": "UTC"},
        "target": {
            "url": "https://shop.example/bill?mode=full",
            "method": "POST",
            "headers": {"Authorization": "Bearer {{ secret.CRON }}"},
            "timeout": "5m",
        },
        "retry": {"max_attempts": 1},
        "overlap": "queue",
    }
    assert report["schedule"] == {"cron": "30 6 * * 1", "timezone": "Europe/Berlin"}
    assert (report["target"]["url"], result.monitors) == ("https://shop.example/report", [])
    assert "tocsin secrets set CRON" in result.text


def test_the_missing_values_of_all_steps_are_named(convert):
    result = convert(workflow("curl ${{ secrets.A }}/a", "curl ${{ vars.B }}/b?c=${{ secrets.C }}"))
    assert result.jobs == []
    assert "pass --set secrets.A=VALUE --set vars.B=VALUE\n" in result.text


def test_a_step_that_followed_another_is_paused(convert):
    result = convert(workflow("curl a.example/fetch", "curl a.example/send"))
    assert [job.get("status") for job in result.jobs] == [None, "paused"]
    assert "only after 'step 1' had ended" in result.text


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (workflow("curl a.example", "npm test"), "'step 2' runs something other"),
        (workflow("echo $(rm a)", "curl a.example"), "'step 1' runs something other"),
        (workflow({"uses": "actions/setup-node@v4"}), "it uses actions/setup-node@v4"),
        (workflow("curl -u ${{ github.token }} a.example"), "the token that GitHub issues"),
        (workflow("curl a.example/${{ github.sha }}"), "which only GitHub knows"),
        (workflow("curl a.example/${{ toJSON(env) }}"), "is not supported"),
        (workflow({"run": "curl a.example", "shell": "pwsh"}), "its shell is pwsh"),
        (workflow("curl a.example", needs="build"), "`needs`"),
        (workflow("curl a.example", **{"if": "github.repository == 'a/b'"}), "--set github.repo"),
        (workflow("curl a.example", strategy={"matrix": {"a": [1]}}), "it has `strategy`"),
    ],
)
def test_other_work_becomes_a_monitor_with_the_step_to_paste(convert, content, reason):
    result = convert(content)
    assert (result.jobs, [one["name"] for one in result.monitors]) == ([], ["work"])
    assert reason in result.text
    lines = re.findall(r"^  #( {4,}.*)", result.output, re.MULTILINE)
    pasted = yaml.safe_load(dedent("\n".join(lines)))
    (step,) = pasted["report-work"]["steps"] if "strategy" in reason else pasted
    assert "${{ secrets.TOCSIN_PING_URL }}/work/${{ " in step["run"]


def test_a_workflow_without_a_schedule_is_reported(convert):
    assert "nothing in it has a schedule" in convert("on: [push]\njobs: {}\n").text
