"""The links of a message: to the incident, to the execution, and those of jobs and monitors."""

import re
from collections.abc import Sequence

from tocsin.channels.alert_body import list_subjects_with_output
from tocsin.channels.texts import (
    MAX_NAME,
    format_of_subject,
    list_failing_subjects,
    one_line,
    truncate,
)
from tocsin.domain.alerts.incident import Link, Subject
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.ui_links import page_url


def execution_url(subject: Subject, notice: Notification) -> str | None:
    """Return the page of the execution that a job's alert is about, if there is one."""
    path = f"/executions/{subject.execution_id}"
    return subject.execution_id and page_url(notice.public_url, notice.incident.namespace, path)


def collect_links(notice: Notification, limit: int = 5, *, budget: int = 10_000) -> Sequence[Link]:
    """Return the links to the incident and its first failing execution, then the users' links.

    Only distinct HTTP(S) links count. Those that would exceed ``budget`` characters are omitted.
    """
    found: dict[str, Link] = {}
    incident = notice.incident
    if notice.url is not None:
        found[notice.url] = Link(title="Open in Tocsin", url=notice.url)
    # The run is that of the first output or error that the message shows.
    for subject in (*list_subjects_with_output(notice), *list_failing_subjects(notice)):
        if url := execution_url(subject, notice):
            title = "Run" + format_of_subject(subject, notice)
            found[url] = Link(title=truncate(title, MAX_NAME), url=url)
            break
    for subject in incident.subjects:
        for link in subject.links:
            if re.fullmatch(r"https?://[^\s\x00-\x1f\x7f]{1,2000}", link.url, re.IGNORECASE):
                title = truncate(one_line(link.title), MAX_NAME) or truncate(link.url, MAX_NAME)
                if sum(link in other.links for other in incident.subjects) == 1:
                    title += format_of_subject(subject, notice)
                found.setdefault(link.url, Link(title=title, url=link.url))
    fitting: list[Link] = []
    for link in found.values():
        if len(fitting) < limit and len(link.url) + len(link.title) <= budget:
            budget -= len(link.url) + len(link.title)
            fitting.append(link)
    return fitting


def format_links(notice: Notification) -> list[str]:
    """Return a notification's links as lines of plain text."""
    return [f"{link.title}: {link.url}" for link in collect_links(notice)]
