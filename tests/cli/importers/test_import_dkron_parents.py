"""Dkron's ``parent_job`` becomes ``after``."""

import pytest

from tests.cli.importers.importing import convert_fixture, dkron, move_fixture, runner_file_fixture  # noqa: F401

HTTP = dkron("http", url="https://shop.example/bill")
SHELL = dkron("shell", command="/opt/bill")


def child(job, name="send", parent="bill"):
    return job | {"name": name, "parent_job": parent}


def test_a_child_follows_the_final_name_of_its_parent(move):
    jobs = [
        child(HTTP, "last", "Send It"),
        child(SHELL, "Send It"),
        HTTP,
        HTTP | {"name": "BILL", "schedule": "@hourly"},
    ]
    parent, _, middle, last = move(jobs, "--prefix", "shop").jobs
    assert parent["name"].startswith("shop-bill-")
    assert (middle["after"], last["after"]) == ([parent["name"]], ["shop-send-it"])
    assert not {"schedule", "status"} & {*middle, *last}


def test_a_child_waits_for_the_monitor_of_a_parent_that_stays_in_dkron(convert):
    assert convert([SHELL, child(HTTP)]).jobs[0]["after"] == [{"monitor": "bill"}]


@pytest.mark.parametrize(("stays", "monitors"), [(SHELL, 1), (dkron("kafka"), 0)])
def test_a_child_that_stays_in_dkron_without_its_parent_gets_a_warning(convert, stays, monitors):
    result = convert([HTTP, child(stays) | {"schedule": ""}])
    assert "Warning: send stays in Dkron, and stops running" in result.text
    schedules = [monitor["schedule"] for monitor in result.monitors]
    assert schedules == [result.jobs[0]["schedule"]] * monitors


@pytest.mark.parametrize(
    ("parent", "own"), [({"disabled": True}, {}), ({}, {"expires_at": "2099-01-01T00:00:00Z"})]
)
def test_a_child_is_paused_with_its_parent_or_if_it_has_an_end(convert, parent, own):
    jobs = convert([HTTP | parent, child(HTTP) | own, child(HTTP, "last", "send")]).jobs
    assert [job["status"] for job in jobs[1:]] == ["paused", "paused"]


@pytest.mark.parametrize("others", [[], [dkron("kafka")], [child(HTTP, "bill", "send")]])
def test_a_child_is_left_out_if_its_parent_is(convert, others):
    result = convert([child(HTTP), *others])
    assert result.jobs == []
    assert "send: parent_job: it runs after 'bill'" in result.text
