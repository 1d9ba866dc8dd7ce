"""What people are told about a subject that no message has named yet."""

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
from tests.support.tables import table
from tocsin.domain.alerts.announcements.status import explain_alert
from tocsin.domain.instant import FOREVER

TOLD = {"received": notified(), "alerted_at": NOW}


@table(
    ("state", "subject", "entry", "expected"),
    {
        "a new subject waits for the next message": ({}, {}, TOLD, ("due", minute(1))),
        "an earlier message has named it": ({}, {"joined": (minute(-60), 1)}, TOLD, ("sent", None)),
        "without a channel nobody is told": ({"channels": ()}, {}, TOLD, ("none", None)),
        "a paused subject needs no alert": (
            {},
            {"set_aside": True, "waits_until": minute(9)},
            TOLD,
            ("none", None),
        ),
        "a queued alert shows its time": (
            {},
            {},
            {"pending": "opened", "since": minute(3)},
            ("due", minute(3)),
        ),
        "an overdue alert is due now": ({}, {}, {"pending": "opened"}, ("due", NOW)),
        "without a sent or queued message no alert is promised": ({}, {}, {}, ("none", None)),
        "a lone subject that flaps is known as down": ({"subjects": 1}, {}, TOLD, ("sent", None)),
        "a problem that ended before its message was due gets none": (
            closed_as("recovered"),
            {},
            TOLD,
            ("none", None),
        ),
        "a closed incident has no second chance": (
            closed_as("recovered"),
            {"waits_until": minute(9)},
            TOLD,
            ("none", None),
        ),
        "a second chance shows its end": (
            {},
            {"waits_until": minute(9)},
            TOLD,
            ("second_chance", minute(9)),
        ),
        "a recovery in the second chance is forgiven": (
            {},
            {"waits_until": minute(9), "recovered_at": NOW},
            TOLD,
            ("forgiven", None),
        ),
        "a webhook waits for no second chance": (
            {"channels": ("webhook",)},
            {"waits_until": minute(9)},
            TOLD | {"channel": "webhook"},
            ("due", minute(1)),
        ),
        "a webhook gets what people are spared": (
            {"channels": ("webhook",)},
            {"waits_until": minute(9), "recovered_at": NOW},
            TOLD | {"channel": "webhook"},
            ("due", minute(1)),
        ),
        "a silence shows its end": (
            {"silenced_until": minute(9)},
            {},
            TOLD,
            ("silenced", minute(9)),
        ),
        "an endless one shows no end": ({"silenced_until": FOREVER}, {}, TOLD, ("silenced", None)),
        "a closed incident awaits no end of a silence": (
            closed_as("paused", silenced_until=minute(9)),
            {},
            TOLD,
            ("silenced", None),
        ),
        "a silence by hand still sends the alert that it owes": (
            {"silenced_until": minute(9), "silenced_by_hand": (NOW, 2), "newest_owed": (NOW, 2)},
            {},
            TOLD,
            ("due", minute(1)),
        ),
    },
)
def test_the_status_says_when_the_alert_comes_or_why_it_does_not(state, subject, entry, expected):
    own, outbox = failing(**{"joined": (NOW, 2)} | subject), outbox_entry(**entry)
    found = explain_alert(
        own,
        incident_facts(incident_state(**{"subjects": 2, "joined_at": NOW} | state), own),
        {outbox.channel: outbox},
    )
    assert (found.status, found.at) == expected
