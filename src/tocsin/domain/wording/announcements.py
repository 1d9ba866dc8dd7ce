"""Whether and when people are notified of a subject, in words."""

from typing import assert_never

from tocsin.domain.alerts.announcements.status import AlertStatus, SubjectAlert
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.instant import Millis
from tocsin.domain.wording.phrases import Phrase, insert_time


def describe_alert(alert: SubjectAlert, subject: Subject, next_run_at: Millis | None) -> Phrase:
    """Return a sentence on a subject's alert. ``next_run_at`` is a job's second chance."""
    at = alert.at or 0
    match alert.status:
        case AlertStatus.SENT:
            phrase: Phrase = ("An alert has been sent.",)
        case AlertStatus.DUE:
            phrase = insert_time("An alert is due at {}.", at)
        case AlertStatus.SECOND_CHANCE if next_run_at is not None and next_run_at <= at:
            phrase = insert_time("An alert is sent if the run of {} fails too.", next_run_at)
        case AlertStatus.SECOND_CHANCE:
            phrase = insert_time("An alert is sent at {}, unless it recovers first.", at)
        case AlertStatus.IF_BLOCKED:
            phrase = insert_time("An alert is sent at {} if its run still cannot start.", at)
        case AlertStatus.COVERED:
            cause = "parent" if subject.only_waits_for_parent else "runner"
            phrase = (f"The alert about its {cause} covers it, until the run is missed.",)
        case AlertStatus.FORGIVEN if subject.is_down:
            phrase = ("No alert is sent, because its track is latest and other calls succeed.",)
        case AlertStatus.FORGIVEN:
            phrase = ("No alert was sent, because it recovered within its second chance.",)
        case AlertStatus.SILENCED if alert.at is not None:
            phrase = insert_time(
                "An alert is sent at {} if it is still down after the silence.", at
            )
        case AlertStatus.SILENCED:
            phrase = ("A silence has suppressed its alert.",)
        case AlertStatus.NONE:
            phrase = ("No alert was sent.",)
        case _:
            assert_never(alert.status)
    return phrase
