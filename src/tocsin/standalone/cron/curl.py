"""Whether a line notices an HTTP error. Without ``-f``, ``curl`` exits with 0 after one."""

from __future__ import annotations

import re

from tocsin.standalone.cron.commands import basename

_FLAGS = "-[0-9#BGIJLNORSZafgijklnpqsv]*"
"""Options without a value, which may come first in a word such as ``-sSo``."""
_FAILS = re.compile(rf"{_FLAGS}[fK]|--(?:fail|fail-with-body|config)$|(?:s?ftps?|scp|smtps?)://")
"""A configuration file may have the option, and other protocols need none."""
_TRANSFERS = re.compile(
    rf" (?:{_FLAGS}[FOT]|--(?:form|remote-name|upload-file)"
    rf"|(?:{_FLAGS}o ?|--output |1?> ?)(?![ >&-]|/dev/null)"
    rf"|(?:{_FLAGS}d ?|--data[a-z-]* |--json )@)"
)
_PING = re.compile(
    r"hc-ping\.com|cronitor\.|nosnch\.in|heartbeat\.|/api/push/|/(?:ping|heartbeat)(?:/|\?|$)"
    r"|^\$\{?\w+\}?/start$"
)
_PRINTS_STATUS = re.compile(r"%\{(?:http|response)_code\}")
_TESTS = re.compile(r"(?<![\w.-])(?:\[\[?|\(\(|test|case|[ef]?grep) ")
_PRINTS_HEADERS = re.compile(rf"{_FLAGS}[iI]|--(?:head|include)$")
_INVERTED = re.compile(r"-[A-Za-uw-z]*v|--invert-match")
_QUIET = re.compile(r"-[A-Za-pr-z]*q|--quiet|--silent|1?>?/dev/null")


def fails_on_error(arguments: list[str]) -> bool:
    """Whether ``curl`` exits with an error if the server responds with one."""
    return any(map(_FAILS.match, arguments))


def is_ping(arguments: list[str]) -> bool:
    """Whether the URL is that of a monitor."""
    return any(map(_PING.search, arguments))


def transfers_file(arguments: list[str]) -> bool:
    """Whether it uploads or saves a file, which a mere report of the work before it does not."""
    return bool(_TRANSFERS.search(" ".join(["", *arguments])))


def checks_status(line: str) -> bool:
    """Whether a line has ``curl`` print the HTTP status, and tests something after that."""
    printed = _PRINTS_STATUS.search(line)
    return bool(printed and _TESTS.search(line, printed.end()))


def is_response_searched(stages: list[list[str]]) -> bool:
    """Whether a pipeline begins with ``curl``, and ends with a ``grep`` for something."""
    first, last = stages[0], stages[-1]
    is_search = last[0].endswith("grep") and not any(map(_INVERTED.match, last))
    return basename(first[0]) == "curl" and is_search


def is_search_a_check(stages: list[list[str]]) -> bool:
    """Whether that ``grep`` checks the response, as opposed to printing a part of it."""
    return any(map(_QUIET.match, stages[-1])) or any(map(_PRINTS_HEADERS.match, stages[0]))
