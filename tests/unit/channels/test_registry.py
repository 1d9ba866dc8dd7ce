"""The list of all kinds."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from tests.support.alerts.alerts import notice, subject
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.registry import all_kinds, describe_kinds
from tocsin.channels.webhook import build_payload
from tocsin.domain.alerts.notification import NotificationType

KINDS = all_kinds(apprise=True)
MANUAL = (Path(__file__).parents[3] / "docs/monitoring/channels.md").read_text()


def test_every_kind_is_found_by_its_name() -> None:
    assert list(KINDS) == [
        *("slack", "slack_webhook", "email", "webhook", "pagerduty", "opsgenie"),
        *("teams", "discord", "telegram", "apprise"),
    ]
    assert all(kind.name == name for name, kind in KINDS.items())


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_settings_are_told_as_people_need_them(kind: ChannelKind) -> None:
    (entry,) = json.loads(json.dumps(describe_kinds([kind])))
    assert entry["kind"] == kind.name
    secrets = {one["name"] for one in entry["settings"] if one["secret"]}
    assert secrets == kind.secret_names
    assert secrets, "a channel without any credential would be new"
    for one in entry["settings"]:
        assert one["about"][0].isupper()
        assert not (one["required"] and one["default"] is not None)


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_the_manual_has_an_example_that_works(kind: ChannelKind, transport: Transport) -> None:
    examples = [one["settings"] for one in documented() if one.get("kind") == kind.name]
    assert examples
    for settings in examples:
        assert kind.validate(settings) == []
        kind.make(settings, transport)


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_the_manual_explains_every_setting(kind: ChannelKind) -> None:
    sections = re.split(r"^## ", MANUAL, flags=re.MULTILINE)
    (section,) = (one for one in sections[1:] if f'"kind": "{kind.name}"' in one)
    table = "".join(line for line in section.splitlines() if line.startswith("| `"))
    left_out = {one.name for one in kind.settings if f"`{one.name}`" not in table}
    shared = set(re.findall(r"has the setting `(\w+)`", sections[0]))
    assert left_out <= {"api_url", *shared}


def test_the_manual_shows_the_body_that_webhooks_get() -> None:
    (body,) = (one for one in documented() if "data" in one)
    url = "https://tocsin.example/ns/default/incidents/12"
    assert body == build_payload(notice(NotificationType.OPENED, subject(count=2), url=url))


def documented() -> list[dict[str, Any]]:
    """The examples of the manual."""
    found = re.findall(r"^```json\n(.*?)^```$", MANUAL, flags=re.DOTALL | re.MULTILINE)
    return [json.loads(one) for one in found]


def test_a_kind_that_is_switched_off_says_so() -> None:
    reasons = {entry["kind"]: entry["unavailable"] for entry in describe_kinds(KINDS.values())}
    assert set(reasons.values()) == {None}
    off = all_kinds(apprise=False)["apprise"]
    assert off.unavailable_reason == "Apprise is disabled: set TOCSIN_APPRISE=true on the server"
