"""Cronicle's ``chain`` becomes ``after`` where that means the same."""

import pytest

from tests.cli.cronicle_samples import NIGHTLY, export, request, script
from tests.cli.importing import convert_fixture  # noqa: F401


def by_name(result):
    return {job["name"]: job for job in result.jobs}


def test_a_chained_event_follows_the_final_name_of_its_parent(convert):
    events = [
        script("last"),
        request("upload", chain="last"),
        script("dump", timing=NIGHTLY, catch_up=1, chain="upload"),
        script("twin", title="Dump"),
    ]
    result = convert(export(*events), "--prefix", "shop")
    last, upload, dump, _ = result.jobs
    assert dump["name"].startswith("shop-dump-")
    assert (upload["after"], last["after"]) == ([dump["name"]], ["shop-upload"])
    assert not {"schedule", "status"} & {*upload, *last}
    assert last["misfire"] == {"policy": "all"}
    assert "only after the scheduled runs of dump" in result.text


@pytest.mark.parametrize(
    ("events", "reason"),
    [
        ([script("a", chain="b"), script("b", timing=NIGHTLY)], "besides its own timing"),
        ([script("a", chain="b"), script("c", chain="b"), script("b")], "each of a, c starts it"),
        ([script("a", chain="b", plugin="gone"), script("b")], "a, which is not imported"),
        ([script("a", chain="b"), script("b", chain="a")], "loop"),
        ([script("b", chain="b")], "loop"),
    ],
)
def test_a_chain_that_after_cannot_express_pauses_the_started_job(convert, events, reason):
    result = convert(export(*events))
    job = by_name(result)["b"]
    assert (job["status"], job.get("after")) == ("paused", None)
    assert reason in result.output.partition("b is paused because ")[2].partition("\n")[0]


def test_the_jobs_after_a_paused_one_are_paused(convert):
    events = [script("c"), script("b", chain="c"), script("a", chain="b", enabled=0)]
    jobs = convert(export(*events)).jobs
    assert [(job["status"], job.get("after")) for job in jobs] == [
        ("paused", ["b"]),
        ("paused", ["a"]),
        ("paused", None),
    ]


def test_a_chain_to_an_event_that_is_left_out_gets_a_warning(convert):
    result = convert(export(script("a", chain="b"), script("b", plugin="gone")))
    assert "Warning: b stays in Cronicle, and no longer follows a" in result.text


def test_a_chain_to_a_deleted_event_gets_a_note(convert):
    result = convert(export(script("a", chain="gone")))
    assert "status" not in result.jobs[0]
    assert "chain names an event that is not in the export" in result.text
