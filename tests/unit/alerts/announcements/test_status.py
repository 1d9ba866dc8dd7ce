"""What people are told about a subject that no message has named yet."""

import pytest

from tests.support.alerts.states import (
    closed_as,
    failing,
    incident_facts,
    incident_state,
    notified,
    outbox_entry,
)
from tests.support.build import NOW
from tests.support.monitors.states import minute
from tocsin.domain.alerts.announcements.status import explain_alert
from tocsin.domain.instant import FOREVER

TOLD = {"received": notified(), "alerted_at": NOW}


@pytest.mark.parametrize(
    ("state", "subject", "entry", "expected"),
    [
        ({}, {}, TOLD, ("due", minute(1))),
        ({}, {"joined": (minute(-60), 1)}, TOLD, ("sent", None)),
        ({"channels": ()}, {}, TOLD, ("none", None)),
        ({}, {"set_aside": True, "waits_until": minute(9)}, TOLD, ("none", None)),
        ({}, {}, {"pending": "opened", "since": minute(3)}, ("due", minute(3))),
        ({}, {}, {"pending": "opened"}, ("due", NOW)),
        ({}, {}, {}, ("none", None)),
        ({"subjects": 1}, {}, TOLD, ("sent", None)),
        (closed_as("recovered"), {}, TOLD, ("none", None)),
        (closed_as("recovered"), {"waits_until": minute(9)}, TOLD, ("none", None)),
        ({}, {"waits_until": minute(9)}, TOLD, ("second_chance", minute(9))),
        ({}, {"waits_until": minute(9), "recovered_at": NOW}, TOLD, ("forgiven", None)),
        (
            {"channels": ("webhook",)},
            {"waits_until": minute(9)},
            TOLD | {"channel": "webhook"},
            ("due", minute(1)),
        ),
        (
            {"channels": ("webhook",)},
            {"waits_until": minute(9), "recovered_at": NOW},
            TOLD | {"channel": "webhook"},
            ("due", minute(1)),
        ),
        ({"silenced_until": minute(9)}, {}, TOLD, ("silenced", minute(9))),
        ({"silenced_until": FOREVER}, {}, TOLD, ("silenced", None)),
        (closed_as("paused", silenced_until=minute(9)), {}, TOLD, ("silenced", None)),
        (
            {"silenced_until": minute(9), "silenced_by_hand": (NOW, 2), "newest_owed": (NOW, 2)},
            {},
            TOLD,
            ("due", minute(1)),
        ),
    ],
)
def test_the_status_says_when_the_alert_comes_or_why_it_does_not(state, subject, entry, expected):
    own, outbox = failing(**{"joined": (NOW, 2)} | subject), outbox_entry(**entry)
    found = explain_alert(
        own,
        incident_facts(incident_state(**{"subjects": 2, "joined_at": NOW} | state), own),
        {outbox.channel: outbox},
    )
    assert (found.status, found.at) == expected
