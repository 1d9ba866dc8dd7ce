"""Every feature states its format, and is rejected until all running nodes have that format."""

from dataclasses import replace

import pytest

from tests.api.harness import JOB, JOBS, serving
from tests.released.examples import AWS_KEY, EXAMPLES, MINIMAL, OAUTH_CLIENT
from tests.released.features import declared_features
from tests.released.releases import FORMATS, LATEST, RELEASES, read_json
from tests.support import build
from tests.support.stores import InMemory
from tocsin.domain import formats
from tocsin.domain.formats import FEATURES, Feature, current_format
from tocsin.services.jobs.creation_validation import EAGER_GUARD_SIZE
from tocsin.store.port.documents import DocumentKind


@pytest.fixture
async def api():
    store = InMemory()
    async with serving(store) as api:
        slack = {"kind": "slack", "settings": {"token": "xoxb-1-token", "channel": "C0123456789"}}
        for path, body in {
            "secrets/TOKEN": MINIMAL["secret"],
            "calendars/office": MINIMAL["calendar"],
            "channels/slack": slack,
            "credentials/billing": OAUTH_CLIENT,
            "credentials/aws": AWS_KEY,
            "pools/db": MINIMAL["pool"],
            "jobs/load": JOB,
            "channels/mail": MINIMAL["channel"],
        }.items():
            await api.ask("PUT", f"/api/v1/{path}", status=201, json=body)
        yield api
    await store.close()


async def join(api, number):
    await api.store.register(replace(build.node(), name="old", load={"format": number}))


async def save(api, resource, fields):
    body = {
        name: value for name, value in (MINIMAL[resource] | fields).items() if value is not None
    }
    if resource in {"key", "runner"}:
        return await api.client.post(f"/api/v1/{resource}s", json=body | {"name": "new"})
    return await api.client.put(f"/api/v1/{resource}s/new", json=body)


def is_created(resource, response):
    """A source responds alike to its first request and to later ones."""
    return response.status_code == (200 if resource == "source" else 201)


def rejected_fields(response):
    errors = response.json().get("errors", ())
    return [error["field"] for error in errors if error["code"] == "upgrade_in_progress"]


def stated_format(resource, selector, within):
    """Return the format that ``FEATURES`` gives a declared feature."""

    def includes(entry):
        if entry.within not in {"", within}:
            return False
        prefixes = (f"{entry.selector}.", f"{entry.selector}=")
        return entry.selector in {"", selector, within} or selector.startswith(prefixes)

    return max(
        (one.format for one in FEATURES if one.resource == resource and includes(one)), default=1
    )


SPELLINGS = {
    ("job", "target.deferred.on_silence=retry", "target.url"),
    ("job", "target.on_silence=fail", "target.command"),
}
"""Values that requests may use, but that are stored under an older name."""

NOT_STORED = {("calendar", "import_only", ""), ("calendar", "import_except", "")}
"""Fields that only select the dates of an import, so that no node reads them back."""


def misstated(features):
    """Return the features that ``FEATURES`` gives a wrong format, each with the right one."""
    expected = dict.fromkeys(features, FORMATS[LATEST] + 1)
    for release in reversed(RELEASES):
        expected |= dict.fromkeys(map(tuple, read_json(release, "features")), FORMATS[release])
    return {
        feature: number
        for feature, number in expected.items()
        if feature not in SPELLINGS | NOT_STORED and stated_format(*feature) != number
    }


async def test_every_declared_feature_has_the_format_of_its_first_release(api):
    features = set(declared_features(await api.get("/api/openapi.json")))
    assert misstated(features) == {}, "add these to FEATURES in domain/formats.py"
    assert (
        {resource for resource, _, _ in features}
        == MINIMAL.keys()
        >= set(DocumentKind) - {"enrolment_token", "owner"}
    )


@pytest.mark.parametrize(
    "feature",
    [
        ("job", "priority", ""),
        ("job", "schedule.sunrise", ""),
        ("job", "overlap=merge", ""),
        ("job", "target.delay", "target.sqs"),
        ("pool", "fair", ""),
        ("channel", "kind=mattermost", ""),
        ("workflow", "", ""),
    ],
)
def test_a_feature_without_a_stated_format_is_detected(feature):
    assert misstated([feature]) == {feature: FORMATS[LATEST] + 1}


@pytest.mark.parametrize("feature", FEATURES, ids=lambda one: f"{one.resource} {one.selector}")
async def test_a_feature_is_rejected_only_beside_an_older_format(api, feature):
    fields = EXAMPLES[feature.resource, feature.selector] if feature.selector else {}
    await join(api, feature.format - 1)
    assert (feature.path or "name") in rejected_fields(await save(api, feature.resource, fields))
    await join(api, feature.format)
    response = await save(api, feature.resource, fields)
    assert rejected_fields(response) == []
    # This API has no external secret sources configured.
    assert is_created(feature.resource, response) or feature.selector == "source", response.text


@pytest.mark.parametrize("resource", MINIMAL)
async def test_default_values_need_no_newer_format(api, resource):
    await join(api, stated_format(resource, "", ""))
    response = await save(api, resource, {})
    assert is_created(resource, response), response.text


@pytest.mark.parametrize("resource", ["job", "monitor", "silence"])
async def test_an_edit_may_keep_a_feature_but_not_add_it(api, resource):
    field = "recurring" if resource == "silence" else "schedule"
    calendar = EXAMPLES[resource, f"{field}.oncalendar"]
    assert (await save(api, resource, calendar)).status_code == 201
    await join(api, 2)
    edited = calendar | {field: {"oncalendar": "weekly"}}
    assert (await save(api, resource, edited)).status_code == 200
    assert (await save(api, resource, {})).status_code == 200
    assert rejected_fields(await save(api, resource, calendar)) == [f"{field}.oncalendar"]


async def test_a_dry_run_is_rejected_like_the_change(api):
    await save(api, "monitor", {})
    await join(api, 2)
    for name in ("new", "another"):
        path = f"/api/v1/monitors/{name}?dry_run=true"
        assert rejected_fields(await api.client.put(path, json={"unmatched": "fail"})) == [
            "unmatched"
        ]


@pytest.mark.parametrize("size", [2, EAGER_GUARD_SIZE])
async def test_a_batch_is_rejected_until_the_lease_of_the_older_node_expires(api, size):
    batch = {"jobs": [JOB] * (size - 1) + [JOB | {"pool": "db"}]}
    await join(api, 2)
    response = await api.client.post(f"{JOBS}:batch", json=batch)
    assert rejected_fields(response) == [f"jobs.{size - 1}.pool"]
    api.clock.now = build.node().lease_until + 1
    await api.ask("POST", f"{JOBS}:batch", status=201, json=batch)


async def test_a_new_field_raises_the_format_and_the_error_names_the_older_nodes(api, monkeypatch):
    old = current_format()
    feature = Feature(old + 1, "rule", "recovered", default=True)
    monkeypatch.setattr(formats, "FEATURES", [*FEATURES, feature])
    assert current_format() == old + 1
    await api.store.register(build.current_node("inc-b"))
    await join(api, old)
    assert (await save(api, "rule", {"recovered": True})).status_code == 201
    (error,) = (await save(api, "rule", {"recovered": False})).json()["errors"]
    assert (error["field"], error["message"]) == (
        "recovered",
        (
            f"needs format {old + 1} on every running node, because older nodes would misread or "
            f"drop it; first upgrade or stop old (format {old})"
        ),
    )


def test_a_field_can_be_new_for_one_kind_only():
    feature = Feature(4, "job", "target.timeout", within="target.log")
    assert feature.is_used({"target": {"log": "x", "timeout": "1s"}})
    assert not feature.is_used({"target": {"url": "x", "timeout": "1s"}})


@pytest.mark.parametrize(
    ("load", "expected"),
    [
        (None, 1),
        ({"held": 0}, 1),
        ({"zone_rules": None}, 2),
        ({"zone_rules": "2026f", "capabilities": []}, 3),
        ({"zone_rules": "2026f", "capabilities": [], "format": 9}, 9),
    ],
)
def test_a_node_without_a_number_is_classified_by_what_it_publishes(load, expected):
    assert replace(build.node(), load=load).format == expected
