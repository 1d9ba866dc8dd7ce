"""Scheduled workflows of GitHub Actions."""

import re
from textwrap import dedent

import pytest
import yaml

from tests.cli.importers.import_samples import WORKFLOW
from tests.cli.importers.importing import convert_fixture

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
        (workflow("curl a.example", {"parallel": [{"run": "make"}]}), "(it has parallel)"),
        (workflow("curl a.example", {"name": "Join", "wait-all": None}), "'Join' has neither"),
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
    assert "--retry 7 --retry-connrefused" in step["run"]


@pytest.mark.parametrize(
    "step",
    [
        pytest.param({"run": "echo done"}, id="it only logs"),
        pytest.param({"uses": "actions/checkout@v6", "with": {"ref": "a"}}, id="it only reads"),
        pytest.param({"if": "inputs.all", "parallel": [{"run": "make"}]}, id="it does not run"),
    ],
)
def test_a_step_without_work_leaves_the_request_a_job(convert, step):
    result = convert(workflow("curl a.example", step))
    assert (len(result.jobs), result.monitors) == (1, [])
    assert "not imported" not in result.text


def test_a_workflow_without_a_schedule_is_reported(convert):
    assert "nothing in it has a schedule" in convert("on: [push]\njobs: {}\n").text


def with_jobs(content, **jobs):
    more = {name: {"steps": [{"run": "make"}], **job} for name, job in jobs.items()}
    return content | {"jobs": more | content["jobs"]}


OTHER_SCHEDULE = "github.event.schedule == '0 9 * * *'"


@pytest.mark.parametrize(
    ("condition", "runs"),
    [
        (f"{OTHER_SCHEDULE} && needs.work.outputs.open == 'yes'", False),
        (f"needs.work.outputs.open == 'yes' && {OTHER_SCHEDULE}", False),
        (f"(vars.ON && {OTHER_SCHEDULE}) || inputs.force", False),
        (f"{OTHER_SCHEDULE} && fromJSON(needs.work.outputs.all)[0].size >= 1.5", False),
        (f"!contains(needs.*.result, 'failure') && {OTHER_SCHEDULE}", False),
        ("""contains(fromJSON('["0 9 * * *", "10 2 * * *"]'), github.event.schedule)""", False),
        ("""contains(fromJSON('["0 2 * * *"]'), github.event.schedule)""", True),
        ("startsWith(github.event.schedule, '0 9')", False),
        ("github.actor == 'me' || github.event_name == 'Schedule'", True),
        (f"{OTHER_SCHEDULE} || github.actor == 'me'", None),
        ("(github.actor || 'me') == 'me'", None),
        ("!(github.actor && true)", None),
    ],
)
def test_a_condition_is_unknown_only_if_its_unknown_part_decides(convert, condition, runs):
    result = convert(with_jobs(workflow("make"), late={"needs": "work", "if": condition}))
    assert ("late" in [monitor["name"] for monitor in result.monitors]) == (runs is not False)
    assert ("may skip it" in result.text) == (runs is None)


def test_a_job_is_skipped_with_the_jobs_that_it_needs(convert):
    content = with_jobs(
        workflow("make", **{"if": OTHER_SCHEDULE}),
        grandchild={"needs": ["child"]},
        child={"needs": "work", "if": "github.actor == 'me'"},
        cleanup={"needs": "work", "if": "!cancelled()"},
        publish={"needs": "work", "if": "always() && needs.work.result == 'success'"},
    )
    assert [monitor["name"] for monitor in convert(content).monitors] == ["cleanup"]


@pytest.mark.parametrize("condition", ["failure()", "always() && needs.work.result != 'success'"])
def test_a_job_for_failures_does_not_keep_a_request_at_github(convert, condition):
    alert = {"needs": "work", "if": condition}
    result = convert(with_jobs(workflow("curl -f a.example"), alert=alert))
    assert (len(result.jobs), result.monitors) == (1, [])
    assert "'alert' is dropped" in result.text


CHECKED_REQUEST = """\
if [ -z "$TOKEN" ]; then echo "::error::no token"; exit 1; fi
status=$(curl -s -o reply.json -w '%{http_code}' -H "X-Token: $TOKEN" https://a.example/tick)
cat reply.json >> "$GITHUB_STEP_SUMMARY"
test "$status" = 200
"""


def test_a_request_with_a_guard_and_a_status_test_becomes_a_job(convert):
    env = {"TOKEN": "${{ secrets.CRON }}"}
    (job,) = convert(workflow(CHECKED_REQUEST, env=env, **{"runs-on": "ubuntu-latest"})).jobs
    assert (job["success"], job.get("status")) == (["200"], None)
    assert job["target"]["headers"] == {"X-Token": "{{ secret.CRON }}"}
    result = convert(workflow(CHECKED_REQUEST, env=env, **{"runs-on": "self-hosted"}))
    assert (result.jobs, "it writes the file reply.json" in result.text) == ([], True)


@pytest.mark.parametrize(
    "script",
    ["curl a.example/$(./find " + "x" * 45 + " ${{ secrets.SITE }})", "(curl ${{ secrets.SITE }})"],
)
def test_a_shortened_script_in_a_comment_has_no_internal_characters(convert, script):
    text = convert(workflow(script)).text
    assert "not a job because" in text
    assert not re.search(r"[\ufdd0-\ufdd3\ufffd]|\\ufdd", text)
