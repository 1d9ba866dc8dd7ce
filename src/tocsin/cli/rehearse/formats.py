"""The output formats of ``tocsin rehearse``."""

from enum import StrEnum


class OutputFormat(StrEnum):
    """The output format of ``tocsin rehearse``: text, Markdown or JSON."""

    TEXT = "text"
    MARKDOWN = "markdown"
    JSON = "json"
