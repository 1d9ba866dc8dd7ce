"""The rules of merging that the stories do not reach."""

from tocsin.domain.alerts.incident import Severity
from tocsin.domain.attention.items import AttentionItem, AttentionKind, Named
from tocsin.domain.attention.merging import merge_items


def incident(number, job, waits_for="", severity=Severity.WARNING, **fields):
    return AttentionItem(
        kind=AttentionKind.INCIDENT,
        id=str(number),
        incident=number,
        severity=severity,
        since=0,
        subjects=(Named("job", job, job),),
        covers=frozenset({job}),
        causes=frozenset(waits_for.split()),
        **fields,
    )


def summarize(*items):
    return [(item.incident, [job.name for job in item.waiting]) for item in merge_items(items)]


def test_a_chain_is_one_item_with_the_highest_severity_of_its_parts():
    items = [incident(3, "c", "b", Severity.CRITICAL), incident(2, "b", "a"), incident(1, "a")]
    assert summarize(*items) == [(1, ["c", "b"])]
    assert merge_items(items)[0].severity is Severity.CRITICAL


def test_an_incident_that_still_notifies_is_not_hidden_in_an_acknowledged_one():
    parent = incident(1, "a", acknowledged=True)
    assert summarize(parent, incident(2, "b", "a")) == [(2, []), (1, [])]
    assert summarize(parent, incident(2, "b", "a", acknowledged=True)) == [(1, ["b"])]


def test_items_that_name_each_other_as_causes_are_all_shown():
    items = incident(1, "a", "b"), incident(2, "b", "a"), incident(3, "c", "a")
    assert summarize(*items) == [(3, []), (2, []), (1, [])]
