"""Every feature states its format, and is rejected until the database has that format."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from tests.api.harness import JOB, JOBS, serving
from tests.integration.released.examples import AWS_KEY, EXAMPLES, MINIMAL, OAUTH_CLIENT
from tests.integration.released.features import declared_features
from tests.integration.released.releases import FORMATS, LATEST, read_json
from tests.support import build
from tests.support.store.stores import InMemory
from tocsin.domain import formats
from tocsin.domain.formats import FEATURES, FORMAT, Feature
from tocsin.services.jobs.creation_validation import EAGER_GUARD_SIZE
from tocsin.store.port.documents import DocumentKind
from tocsin.store.sql.nodes.formats import store_format

SAMPLE_FEATURES = [
    Feature(FORMAT, "job", "outputs"),
    Feature(FORMAT, "job", "params.*.choices"),
    Feature(FORMAT, "job", "retry.on=exit_status"),
    Feature(FORMAT, "job", "target.same_runner", default=False),
    Feature(FORMAT, "person", "tags"),
    Feature(FORMAT, "secret", "in_body", default=False),
]
"""Released features with each kind of selector, which test the guard while none is new."""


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


@pytest.fixture
def introduce(api, monkeypatch):
    """Treat a feature as new in this format, during an upgrade that waits for the node ``old``."""

    async def introduce(resource, selector, **options):
        monkeypatch.setattr(formats, "FEATURES", [Feature(FORMAT, resource, selector, **options)])
        await begin_upgrade(api)

    return introduce


async def begin_upgrade(api):
    await api.store._db.write(lambda conn: store_format(conn, FORMAT - 1))
    await api.store.register(replace(build.node("old"), name="old", load={"format": FORMAT - 1}))


async def finish_upgrade(api):
    await api.store.leave("old")
    assert await api.store.raise_format(0)


async def save(api, resource, fields, name="new"):
    body = {key: value for key, value in (MINIMAL[resource] | fields).items() if value is not None}
    if resource == "person":
        return await api.client.post("/api/v1/people", json=body | {"email": f"{name}@example.com"})
    if resource in {"key", "runner"}:
        return await api.client.post(f"/api/v1/{resource}s", json=body | {"name": name})
    return await api.client.put(f"/api/v1/{resource}s/{name}", json=body)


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
        (one.format for one in FEATURES if one.resource == resource and includes(one)),
        default=FORMATS[LATEST],
    )


def misstated(features):
    """Return the features that ``FEATURES`` gives a wrong format, each with the right one."""
    expected = dict.fromkeys(features, FORMATS[LATEST] + 1)
    expected |= dict.fromkeys(map(tuple, read_json(LATEST, "features")), FORMATS[LATEST])
    return {
        feature: number for feature, number in expected.items() if stated_format(*feature) != number
    }


async def test_exactly_the_features_that_the_last_release_lacks_are_stated(api):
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


@pytest.mark.parametrize(
    "feature",
    [*FEATURES, *SAMPLE_FEATURES, *(Feature(FORMAT, resource) for resource in MINIMAL)],
    ids=lambda feature: f"{feature.resource} {feature.selector}",
)
async def test_a_feature_is_rejected_until_the_format_is_raised(api, introduce, feature):
    fields = EXAMPLES[feature.resource, feature.selector] if feature.selector else {}
    await introduce(
        feature.resource, feature.selector, default=feature.default, within=feature.within
    )
    assert (feature.path or "name") in rejected_fields(await save(api, feature.resource, fields))
    await finish_upgrade(api)
    response = await save(api, feature.resource, fields)
    assert is_created(feature.resource, response), response.text


async def test_a_pause_holds_work_only_once_no_node_would_drop_it(api):
    await api.create(name="bill")
    await begin_upgrade(api)
    path, body = "/api/v1/jobs/bill/pause", {"until": "40m", "times": "run"}
    assert "times" in rejected_fields(await api.client.post(path, json=body))
    await finish_upgrade(api)
    await api.ask("POST", path, json=body)


async def test_every_feature_of_the_previous_format_is_accepted_during_the_upgrade(api):
    await begin_upgrade(api)
    new = {(feature.resource, feature.selector) for feature in FEATURES}
    requests = {(resource, ""): {} for resource in MINIMAL} | EXAMPLES
    del requests["secret", "source"]  # This node may read no file.
    for number, ((resource, selector), fields) in enumerate(requests.items()):
        if (resource, selector) not in new:
            response = await save(api, resource, fields, name=f"new{number}")
            assert is_created(resource, response), (resource, selector, response.text)


def test_only_the_upgrade_itself_uses_the_format_of_this_version():
    """A feature that compared with it would stop working during the next release's upgrade."""
    source = Path(formats.__file__).parents[1]
    texts = {path: path.read_text("utf-8") for path in source.rglob("*.py")}
    users = {
        path.relative_to(source).as_posix()
        for path, text in texts.items()
        if re.search(r'(?<!")\bFORMAT\b', text)
    }
    assert users == {
        *("domain/formats.py", "engine/node_status.py", "engine/maintenance/format_upgrade.py"),
        *("node/checks/services.py", "services/common/upgrade_guard.py"),
        *("store/migrations/__init__.py", "store/port/maintenance.py"),
        *("store/sql/nodes/formats.py", "store/sqlite/schema.py"),
    }, "compare with the number of the feature's format"
    assert "Feature(FORMAT" not in texts[Path(formats.__file__)]


async def test_a_default_value_is_accepted_and_the_error_says_what_to_do(api, introduce):
    await introduce("rule", "recovered", default=True)
    await api.store.register(build.current_node("inc-b"))
    assert (await save(api, "rule", {"recovered": True})).status_code == 201
    for remedy in (
        f"upgrade or stop old (format {FORMAT - 1}, 127.0.0.1:8080)",
        "try again in a minute",
    ):
        (error,) = (await save(api, "rule", {"recovered": False})).json()["errors"]
        assert (error["field"], error["message"].endswith(remedy)) == ("recovered", True)
        await api.store.leave("old")


@pytest.mark.parametrize("resource", ["job", "monitor", "silence"])
async def test_an_edit_may_keep_a_feature_but_not_add_it(api, introduce, resource):
    field = "recurring" if resource == "silence" else "schedule"
    calendar = EXAMPLES[resource, f"{field}.oncalendar"]
    assert (await save(api, resource, calendar)).status_code == 201
    await introduce(resource, f"{field}.oncalendar")
    edited = calendar | {field: {"oncalendar": "weekly"}}
    assert (await save(api, resource, edited)).status_code == 200
    assert (await save(api, resource, {})).status_code == 200
    assert rejected_fields(await save(api, resource, calendar)) == [f"{field}.oncalendar"]


async def test_a_dry_run_is_rejected_like_the_change(api, introduce):
    await save(api, "monitor", {})
    await introduce("monitor", "unmatched")
    for name in ("new", "another"):
        path = f"/api/v1/monitors/{name}?dry_run=true"
        assert rejected_fields(await api.client.put(path, json={"unmatched": "fail"})) == [
            "unmatched"
        ]


@pytest.mark.parametrize("size", [2, EAGER_GUARD_SIZE])
async def test_a_batch_is_rejected_until_the_format_is_raised(api, introduce, size):
    batch = {"jobs": [JOB] * (size - 1) + [JOB | {"pool": "db"}]}
    await introduce("job", "pool")
    response = await api.client.post(f"{JOBS}:batch", json=batch)
    assert rejected_fields(response) == [f"jobs.{size - 1}.pool"]
    await finish_upgrade(api)
    await api.ask("POST", f"{JOBS}:batch", status=201, json=batch)


def test_a_field_can_be_new_for_one_kind_only():
    feature = Feature(4, "job", "target.timeout", within="target.log")
    assert feature.is_used({"target": {"log": "x", "timeout": "1s"}})
    assert not feature.is_used({"target": {"url": "x", "timeout": "1s"}})


@pytest.mark.parametrize(
    ("load", "expected"),
    [(None, 0), ({"capabilities": []}, 0), ({"format": 9}, 9)],
)
def test_a_node_without_a_number_is_older_than_any_format(load, expected):
    assert replace(build.node(), load=load).format == expected


async def test_a_trigger_can_choose_its_runners_during_the_upgrade(api):
    await save(api, "runner", {}, "db-1")
    await save(api, "job", {"target": {"command": "backup", "runner": ["db-1"]}})
    await begin_upgrade(api)
    await api.ask("POST", "/api/v1/jobs/new/trigger", status=202, json={"runners": ["db-1"]})
