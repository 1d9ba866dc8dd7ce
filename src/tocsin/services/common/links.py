"""Validation of the links that alerts show for a job or monitor."""

from collections.abc import Sequence
from typing import Annotated, TypeAlias
from urllib.parse import urlsplit

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.alerts.incident import Link
from tocsin.domain.errors import FieldProblem
from tocsin.services.common.validation import STRICT, add_problem


@with_config(STRICT)
class LinkIn(TypedDict):
    """A related URL, such as a runbook."""

    title: Annotated[str, Field(min_length=1, max_length=100)]
    url: Annotated[str, Field(min_length=1, max_length=2_000, examples=["https://example.com"])]


LinksIn: TypeAlias = Annotated[
    list[LinkIn] | None, Field(max_length=10, description="Shown in alerts, such as a runbook.")
]


def read_links(links: Sequence[LinkIn] | None, problems: list[FieldProblem]) -> tuple[Link, ...]:
    """Build the links of a definition, appending to ``problems`` for each URL that is invalid."""
    if not links:
        return ()
    for index, link in enumerate(links):
        if not _is_web_url(link["url"]):
            message = "must be an http or https URL, such as https://example.com/runbook"
            add_problem(problems, f"links.{index}.url", message)
    return tuple(Link(title=link["title"], url=link["url"]) for link in links)


def _is_web_url(url: str) -> bool:
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    return parts.scheme.lower() in {"http", "https"} and bool(parts.hostname) and url.isprintable()
