"""Every resource's form keeps hidden fields, merges concurrent edits and survives a sign-in."""

import json
import re
from dataclasses import dataclass, replace
from typing import Any

import pytest
import trustme
from playwright.sync_api import expect

from tests.e2e.conftest import ROOT
from tests.e2e.jobs.job_fields import COMMON, JOBS, SHORTHANDS, jobs, known_fields, text_of
from tests.e2e.layout import assert_all_usable, light_or_all
from tests.support.processes.process import KEY, Tocsin
from tests.support.scale import sampled
from tocsin.domain.instant import DAY, parse_instant

__all__ = ["jobs"]

PILLS = "[role=dialog] .mantine-Pill-root"
ORIGIN = "http://127.0.0.1:1"
SLACK = {"token": "xoxb-1", "channel": "#ops", "api_url": ORIGIN}
SECRET = "{{ secret.API_TOKEN }}"
SCOPE = {"kinds": ["monitor", "job"], "names": ["b*", "a"], "tags": ["b", "a"]}
BOUNDS = {"starts_at": "2098-01-01T00:00:07.123Z", "ends_at": "2099-01-01T00:00:07.456Z"}
SCHEDULES = (
    {"cron": "0 22 * * 1-5", "timezone": "Asia/Kolkata", "jitter": "90s", **BOUNDS},
    {"every": "14d", "anchor": "2026-01-01T00:00:07.5Z"},
    {"oncalendar": "Mon 09:00"},
    {"cron": "0 9 * * *", "calendar": "office", "business_day": -2},
    {
        "oncalendar": "Fri 09:00",
        "calendar": "office",
        "when_closed": "previous",
        "repeat": {"weeks": 2, "from": "2027-01-01"},
    },
    {"cron": "0 9 * * *", "repeat": {"days": 3, "from": "2027-01-01"}},
)
MONITOR = json.loads((ROOT / "ui/src/monitors/full-monitor.test.json").read_text()) | {
    "metadata": COMMON["metadata"],
    "description": " padded ",
    "channels": [],  # The form has no way to say "nobody".
}
del MONITOR["name"]


@pytest.fixture(scope="module")
def node(shared_node: Tocsin) -> Tocsin:
    """Tests only read the `referenced` resources, and create those that they change."""
    return shared_node


@dataclass(frozen=True)
class Case:
    """A kind of resource."""

    page: str
    """The form's path, with ``{}`` for the name."""
    bodies: list[dict[str, Any]]
    """Together they set every field of the API."""
    label: str
    field: str
    """The input to edit, and its dotted path in the API."""
    values: tuple[Any, Any, Any]
    other: tuple[dict[str, Any], dict[str, Any]]
    """Two successive changes of another field; empty if there is none."""
    exempt: frozenset[str] = frozenset()


TEXTS = ("first", "mine", "theirs")
TAGS = ({"tags": ["x"]}, {"tags": ["y"]})
SWITCH = ({"enabled": True}, {"enabled": False})
CASES = {
    "jobs": Case(
        "/jobs/{}/edit", [COMMON | own for own in JOBS.values()], "Description", "description",
        TEXTS, TAGS, exempt=SHORTHANDS,
    ),
    "monitors": Case(
        "/monitors/{}/edit",
        [
            MONITOR | {"schedule": SCHEDULES[0]},
            *(
                {"title": "Title", "schedule": schedule}
                for schedule in (*SCHEDULES[1:], {"at": BOUNDS["ends_at"]})
            ),
        ],
        "Title", "title", TEXTS, TAGS,
    ),
    "channels": Case(
        "/channels/{}",
        [
            {
                "kind": "slack",
                "settings": SLACK,
                "default": True,
                "enabled": False,
            }
        ],
        "Channel", "settings.channel", ("#first", "#mine", "#theirs"), SWITCH,
    ),
    "rules": Case(
        "/rules/{}",
        [
            {
                "when": SCOPE, "on": ["late", "failed"], "failures": 3, "late": "5m",
                "longest_run": "1h", "severity": "info", "channels": ["chat"], "recovered": False,
                "remind": "2h", "escalate": {"after": "30m", "channels": ["chat"]},
                "skipped_percent": 50, "failed_percent": 30,
                "pause_after": 9, "position": 7, "enabled": False,
            }
        ],
        "Escalate after", "escalate.after", ("10m", "20m", "40m"), SWITCH,
    ),
    "silences": Case(
        "/silences/{}",
        [
            {
                "when": SCOPE, **BOUNDS, "recurring": one, "duration": "8h", "passes": "info",
                "reason": "before", "enabled": False,
            }
            for one in SCHEDULES
        ],
        "Reason", "reason", TEXTS, SWITCH,
        exempt=frozenset({"recurring.at"}),  # The API rejects it.
    ),
    "boards": Case(
        "/boards/{}",
        [
            {
                "channel": "chat", "title": "Night", "window": "22:00-06:00", "every": "2h",
                "timezone": "Asia/Kolkata", "days": ["sun", "mon"], "tags": ["b", "a"],
                "enabled": False,
            }
        ],
        "Title", "title", TEXTS, SWITCH,
    ),
    "digests": Case(
        "/digests/{}",
        [{"channel": "chat", "title": "Ops", "every": "month", "tags": ["b"], "enabled": False}],
        "Title", "title", TEXTS, SWITCH,
    ),
    "calendars": Case(
        "/calendars/{}",
        [
            {"description": "x", "country": "DE", "region": "BY", "weekend": [],
             "until": "2098-01-01", "closed": ["2027-01-04..2027-01-05 Break"],
             "open": ["2027-02-06"]},
            {"market": "XNYS"},
        ],
        "Description", "description", TEXTS, ({"until": "2098-01-02"}, {"until": "2098-01-03"}),
        exempt=frozenset({"import_text", "import_only", "import_except"}),
    ),
    "pools": Case(
        "/pools/{}/edit",
        [{"description": "x", "concurrency": 0, "rate": "90/minute", "burst": 7, "max_wait": "2h",
          "expire_after": "3h"}],
        "Description", "description", TEXTS, ({"burst": 8}, {"burst": 9}),
    ),
    "limits": Case(
        "/limits?edit={}", [{"max_jobs": 0, "min_interval": "1h"}],
        "Shortest interval", "min_interval", ("1m", "2m", "3m"), ({"max_jobs": 8}, {"max_jobs": 9}),
    ),
    "credentials": Case(
        "/credentials?edit={}",
        [
            {
                "type": "oauth2", "origins": [ORIGIN], "token_url": ORIGIN, "client_id": "007",
                "client_secret": SECRET, "client_auth": "post", "scopes": ["b", "a"],
                "audience": "them", "parameters": {"resource": "a=b"},
            },
            {
                "type": "aws", "origins": [ORIGIN], "access_key_id": "AKIA", "region": "eu-west-1",
                "secret_access_key": SECRET, "session_token": SECRET, "service": "sqs",
                "role_arn": "arn:aws:iam::123456789012:role/r", "external_id": "e",
                "sts_url": ORIGIN,
            },
            {
                "type": "google_id_token", "origins": ["https://127.0.0.1:1"],
                "node_identity": False,
                "service_account_key": "{{ secret.GOOGLE }}", "client_key": "{{ secret.TLS_KEY }}",
                "client_certificate": "{{ secret.CERT }}", "ca_certificate": "{{ secret.CERT }}",
            },
        ],
        "Origins", "origins", tuple([f"https://127.0.0.1:{port}"] for port in (2, 3, 4)),
        ({"client_id": "x"}, {"client_id": "y"}),
    ),
    "runners": Case(
        "/runners?edit={}", [{"labels": ["b", "a"], "allow_schedules": True}],
        "Labels", "labels", tuple([text] for text in TEXTS), ({}, {}),
    ),
    # The `case_of` fixture completes the sources. A value is write-only, and has its own test.
    "secrets": Case(
        "/secrets?edit={}", [{"source": "before", "in_body": True}], "Source", "source", TEXTS,
        ({}, {}), exempt=frozenset({"value", "overlap"}),
    ),
}  # fmt: skip

KEY_FIELDS = {
    "name": "pinger",
    "role": "operator",
    "namespace": "*",
    "actions": ["ping"],
    "tags": ["db"],
    "rate_limit": "5/second",
}
"""A key cannot be edited, so its test enters these in the form, and an expiration."""


@pytest.fixture(scope="module")
def case_of(home):
    """The cases, with files as the sources of secrets."""
    (home / "secrets").mkdir()
    for name in ("before", *TEXTS):
        (home / "secrets" / name).write_text(f"made-up-{name}")
    before, *values = (f"file:{home}/secrets/{name}" for name in ("before", *TEXTS))
    secrets = replace(
        CASES["secrets"], bodies=[{"source": before, "in_body": True}], values=tuple(values)
    )
    return CASES | {"secrets": secrets}


@pytest.fixture(scope="module", autouse=True)
def referenced(node, jobs):
    """The resources that the cases refer to."""
    node.post("/channels", {"name": "chat", "kind": "slack", "settings": SLACK})
    node.post("/monitors", {"name": "parent"})
    leaf = trustme.CA().issue_cert("a.test", key_type=trustme.KeyType.RSA)
    key, certificate = (
        leaf.private_key_pem.bytes().decode(),
        leaf.cert_chain_pems[0].bytes().decode(),
    )
    account = {"client_email": "a@example.com", "private_key": key, "token_uri": ORIGIN}
    for name, value in {"GOOGLE": text_of(account), "TLS_KEY": key, "CERT": certificate}.items():
        node.client.put(f"/api/v1/secrets/{name}", json={"value": value}).raise_for_status()


def stored(node, kind, name):
    volatile = {"version", "revision", "updated_at", "next_fire_at", "error"}
    if kind == "secrets":
        (found,) = (one for one in node.get("/secrets")["items"] if one["name"] == name)
    else:
        found = node.get(f"/{kind}/{name}")
    return {key: value for key, value in found.items() if key not in volatile}


def create(node, kind, name, body):
    if kind == "secrets":
        node.client.put(f"/api/v1/secrets/{name}", json=body).raise_for_status()
    else:
        node.post(f"/{kind}", {"name": name, **body})


def request_fields(node, kind):
    api = node.client.get("/api/openapi.json").json()
    path, method = ("secrets/{name}", "put") if kind == "secrets" else (kind, "post")
    body = api["paths"][f"/api/v1/{path}"][method]["requestBody"]["content"]["application/json"]
    return known_fields(api["components"]["schemas"], body["schema"], "")


def with_value(resource, field, value):
    name, _, rest = field.partition(".")
    return resource | {name: with_value(resource[name], rest, value) if rest else value}


def paths_of(value, prefix=""):
    for name, part in value.items() if isinstance(value, dict) else ():
        yield prefix + name
        yield from paths_of(part, f"{prefix}{name}.")


def input_of(page, case):
    return page.get_by_role("textbox", name=case.label, exact=True)


def typed(value):
    return value if isinstance(value, str) else "\n".join(value)


def enter(page, case, value):
    if case.field != "labels":
        input_of(page, case).fill(typed(value))
        return
    labels, pills = page.get_by_label("Labels").first, page.locator(PILLS)
    expect(pills).not_to_have_count(0)
    for _ in range(pills.count()):
        labels.press("Backspace")
    labels.fill(typed(value))
    labels.press("Enter")


def expect_entered(page, case, value):
    if case.field == "labels":
        expect(page.locator(PILLS)).to_have_text(value)
    else:
        expect(input_of(page, case)).to_have_value(typed(value))


def save(page, button="Save changes", message="saved"):
    page.get_by_role("button", name=button).click()
    expect(page.get_by_role("alert").filter(has_text=message)).to_be_visible()


def test_every_form_has_a_case():
    sources = "".join(one.read_text() for one in (ROOT / "ui/src").rglob("*.ts*"))
    assert set(re.findall(r'noun: "[^"]+",\s+path: "/(\w+)"', sources)) == {*CASES, "keys"}


@pytest.mark.parametrize("kind", CASES)
def test_the_cases_set_every_field_of_the_api(node, kind):
    fields = request_fields(node, kind)
    ignored = {"name", "schedule.description", "recurring.description", *CASES[kind].exempt}
    # The schema does not list a channel's settings, which depend on its kind.
    assert ("settings" if kind == "channels" else CASES[kind].field) in fields
    assert (
        fields - ignored - {path for one in CASES[kind].bodies for path in paths_of(one)} == set()
    )


BODIES = [f"{kind}-{index}" for kind, case in CASES.items() for index in range(len(case.bodies))]


@pytest.mark.parametrize("name", sampled(BODIES, "jobs-0", "silences-0", "digests-0"))
def test_changing_one_field_keeps_all_others(visit, node, case_of, name):
    kind, index = name.split("-")
    case = case_of[kind]
    create(node, kind, name, case.bodies[int(index)])
    expected = with_value(stored(node, kind, name), case.field, case.values[0])
    page = visit().open(case.page.format(name))
    enter(page, case, case.values[0])
    save(page, message=f"{name} saved")
    assert text_of(stored(node, kind, name)) == text_of(expected)


@pytest.mark.parametrize("kind", sampled(CASES, "monitors"))
def test_concurrent_edits_are_merged_and_a_draft_survives_the_session(visit, node, case_of, kind):
    case, name = case_of[kind], "shared"
    first, mine, theirs = case.values
    body = {key: value for key, value in case.bodies[0].items() if key not in {"slug", "ping_id"}}
    create(node, kind, name, body)

    def put(wanted):
        method = "PATCH" if kind == "runners" else "PUT"
        node.client.request(method, f"/api/v1/{kind}/{name}", json=wanted).raise_for_status()
        return stored(node, kind, name)

    look = visit()
    page = look.open(case.page.format(name))
    enter(page, case, first)
    after_theirs = put(body | case.other[0])
    save(page, message="merged with changes by someone else" if case.other[0] else "saved")
    assert stored(node, kind, name) == with_value(after_theirs, case.field, first)

    enter(look.open(case.page.format(name)), case, mine)
    expect(page.get_by_text("Unsaved changes")).to_be_visible()
    look.context.clear_cookies()
    # Without waiting for the button: it is gone if a poll noticed the end of the session first.
    page.get_by_role("button", name="Save changes").evaluate_all("found => found[0]?.click()")
    expect(page.get_by_text("Your session has ended")).to_be_visible()
    after_theirs = put(with_value(body | case.other[1], case.field, theirs))
    page.get_by_role("textbox", name="API key").fill(KEY)
    page.get_by_role("button", name="Sign in").click()
    expect_entered(page, case, mine)
    save(page, message="Someone else changed")
    conflict = page.get_by_role("alert").locator("tbody tr")
    expect(conflict).to_contain_text([re.compile(f"{typed(theirs)}.*{typed(mine)}")])
    expect(conflict).to_have_count(1)
    assert stored(node, kind, name) == after_theirs
    save(page, "Save with my values", f"{name} saved")
    assert stored(node, kind, name) == with_value(after_theirs, case.field, mine)
    assert "tocsin.draft" not in page.evaluate("JSON.stringify(sessionStorage)")


def test_a_secret_is_neither_drafted_nor_merged_with_a_foreign_address(visit, node):
    body = CASES["channels"].bodies[0]
    node.post("/channels", {"name": "guarded", **body})
    page = visit().open("/channels/guarded")
    page.on("dialog", lambda dialog: dialog.accept())
    token = page.get_by_label(re.compile("^Token"))
    token.fill("hunter2")
    input_of(page, CASES["channels"]).fill("#mine")
    page.reload()
    expect(page.get_by_text("Enter again: Settings \u203a token")).to_be_visible()
    expect(input_of(page, CASES["channels"])).to_have_value("#mine")
    token.fill("hunter2")
    moved = with_value(body, "settings.api_url", "http://127.0.0.1:2")
    node.client.put("/api/v1/channels/guarded", json=moved).raise_for_status()
    save(page, message="Someone else changed")
    assert "hunter2" not in page.get_by_role("table").inner_text()
    assert "hunter2" not in page.evaluate("JSON.stringify([sessionStorage, localStorage])")
    save(page, "Save with their values", "guarded saved")
    assert node.get("/channels/guarded")["settings"] == moved["settings"] | {"token": "***"}


@pytest.mark.exhaustive
def test_two_new_values_of_a_secret_conflict_and_neither_is_drafted(visit, node):
    def put(character):
        create(node, "secrets", "ROTATED", {"value": "whsec_" + character * 32})

    def version():
        items = node.get("/secrets")["items"]
        return next(one["version"] for one in items if one["name"] == "ROTATED")

    put("A")
    look = visit()
    page = look.open("/secrets?new=1")
    page.on("dialog", lambda dialog: dialog.accept())
    value = page.get_by_label(re.compile("^Value"))
    page.get_by_role("textbox", name="Name").fill("ROTATED")
    value.fill("hunter22")
    save(page, "Create secret", "Fix 1 error")
    for button, writes in (("Save with their values", 1), ("Save with my values", 2)):
        before = version()
        look.open("/secrets?edit=ROTATED")
        value.fill("whsec_" + "M" * 32)
        page.get_by_label("Overlap").fill("1h")
        put("BC"[writes - 1])
        save(page, message="Someone else changed")
        assert "MMMM" not in page.get_by_role("dialog").inner_text()
        assert not re.search("MMMM|hunter", page.evaluate("JSON.stringify(sessionStorage)"))
        save(page, button, "ROTATED saved")
        assert version() == before + writes
        assert bool(stored(node, "secrets", "ROTATED")["previous_until"]) == (writes == 2)


@pytest.mark.exhaustive
def test_saving_does_not_recreate_what_was_deleted_meanwhile(visit, node):
    node.post("/rules", {"name": "gone"})
    page = visit().open("/rules/gone")
    page.get_by_label("Remind every").fill("1h")
    node.client.delete("/api/v1/rules/gone").raise_for_status()
    save(page, message="Not saved")
    expect(page.get_by_label("Remind every")).to_have_value("1h")
    assert node.client.get("/api/v1/rules/gone").status_code == 404


@pytest.mark.exhaustive
def test_an_error_opens_its_collapsed_section_and_a_name_is_suggested(visit, node):
    page = visit().open("/jobs/new")
    page.get_by_role("textbox", name="URL").fill(ORIGIN)
    attempts = page.get_by_label("Maximum attempts")
    expect(attempts).to_be_hidden()
    page.get_by_text("More options").click()
    page.locator("details details > summary", has_text="Retries").click()
    attempts.fill("many")
    page.get_by_text("More options").click()
    save(page, "Create job", "Fix 1 error")
    expect(attempts).to_be_focused()
    attempts.fill("2")
    page.get_by_role("textbox", name="Name", exact=True).fill("Nightly Report")
    page.get_by_role("button", name="Create job").click()
    page.get_by_role("button", name="Use nightly-report").click()
    save(page, "Create job", "nightly-report created")
    assert node.get("/jobs/nightly-report")["retry"]["max_attempts"] == 2


@pytest.mark.exhaustive
@light_or_all
def test_a_board_is_created_and_deleted(visit, start_node, subtests, variants):
    node = start_node()
    node.post("/channels", {"name": "chat", "kind": "slack", "settings": SLACK})
    page = visit(at=node).open("/channels")
    page.get_by_role("link", name="Slack boards").click()
    page.get_by_role("link", name="New board").click()
    expect(page.get_by_role("navigation").locator("[aria-current=page]")).to_have_text("Channels")
    page.get_by_role("textbox", name="Name", exact=True).fill("night")
    page.get_by_role("textbox", name="Window").fill("00:00-06:00")
    page.get_by_role("button", name="Sun").click()
    page.get_by_role("switch", name="Enabled").uncheck()
    save(page, "Create board", "night created")
    board = node.get("/boards/night")
    assert (board["channel"], board["timezone"], len(board["days"])) == ("chat", "Europe/Berlin", 6)
    assert_all_usable(visit(at=node), ["/boards", "/boards/night"], subtests, variants)
    page.locator("[data-board=night]").get_by_role("link").click()
    page.get_by_role("button", name="Delete").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_text("night deleted")).to_be_visible()
    expect(page.locator("[data-board=night]")).to_have_count(0)


@pytest.mark.exhaustive
def test_a_key_is_created_with_every_field_and_listed_with_its_limits(visit, node):
    assert request_fields(node, "keys") == {*KEY_FIELDS, "expires_in", "expires_at"}
    page = visit().open("/keys")
    page.get_by_role("button", name="New key").click()
    page.get_by_role("textbox", name="Name", exact=True).fill("pinger")
    page.get_by_label("Role", exact=True).select_option("operator")
    page.get_by_text("Restrictions").click()
    page.get_by_role("combobox", name="Tags").fill("db")
    page.get_by_label("Rate limit").fill("5/second")
    page.get_by_role("combobox", name="Actions").click()
    page.get_by_role("option", name="ping").click()
    page.get_by_role("textbox", name="Namespace").fill("*")
    page.get_by_label("Expiration").select_option("30d")
    page.on("dialog", lambda dialog: dialog.accept())
    page.reload()  # The draft keeps every input.
    page.get_by_role("textbox", name="Name", exact=True).press("Enter")
    secret = page.get_by_role("region", name="Key value").inner_text()
    assert secret not in page.evaluate("JSON.stringify([sessionStorage, localStorage])")
    page.get_by_role("button", name="Done").click()
    row = page.get_by_role("row", name=re.compile("pinger"))
    expect(row).to_contain_text("Actions: ping · Tags: db · Rate limit: 5/second")
    (key,) = (one for one in node.get("/keys")["items"] if one["name"] == "pinger")
    assert {field: key[field] for field in KEY_FIELDS} == KEY_FIELDS
    assert parse_instant(key["expires_at"]) - parse_instant(key["created_at"]) == 30 * DAY
    headers = {"Authorization": f"Bearer {secret}"}
    assert node.client.get("/api/v1/jobs", headers=headers).status_code == 403


@pytest.mark.exhaustive
def test_the_signing_key_is_revealed_once_and_rotated(visit, start_node):
    node = start_node()
    page = visit(at=node).open("/secrets")
    value = page.get_by_role("region", name="Key value")
    page.get_by_role("button", name="Reveal key").click()
    expect(value).to_contain_text("whsec_")
    first = value.inner_text()
    page.get_by_role("button", name="Done").click()
    expect(page.get_by_role("button", name="Reveal key")).to_have_count(0)
    status = page.get_by_text("Already revealed")
    expect(status).to_contain_text("Created")
    page.get_by_role("button", name="Rotate key").click()
    page.get_by_label("Overlap").fill("1h")
    page.get_by_role("button", name="Rotate", exact=True).click()
    expect(value).to_contain_text("whsec_")
    assert value.inner_text() != first
    expect(page.get_by_text("The previous key expires")).to_be_visible()
    expect(status).to_contain_text("Rotated")
    assert node.get("/signing")["previous_until"] is not None
