"""The message that closes a warning about two hosts."""

from dataclasses import replace

from tests.support.alerts.alerts import NOW, notice, subject
from tocsin.channels.alert_body import body_text
from tocsin.channels.style import MessageStyle, choose_style
from tocsin.channels.texts import format_headline
from tocsin.domain.alerts.incident import Closing, SubjectKind
from tocsin.domain.alerts.notification import NotificationType


def test_the_stop_of_a_host_notifies_names_the_host_and_is_no_recovery() -> None:
    ended = subject(
        kind=SubjectKind.COMPONENT, tags=("twin_hosts",), recovered_at=NOW, set_aside=True
    )
    paused = replace(notice().incident, subjects=(ended,), closed_at=NOW, closing=Closing.PAUSED)
    quiet = replace(notice(), incident=paused, notification_type=NotificationType.CLOSED)
    message = replace(quiet, incident=replace(paused, closed_note="db-2 stopped reporting"))
    assert (quiet.quiet, message.quiet) == (True, False)
    assert choose_style(message) is MessageStyle.CLOSED
    assert format_headline(message).startswith("Closed, a host stopped reporting")
    assert "db-2 stopped reporting" in body_text(message)
