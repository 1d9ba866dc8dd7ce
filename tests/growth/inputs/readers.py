"""The parsers of files, responses and output, with samples and the errors that they may raise."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from tests.cli.importers import import_samples as imports
from tests.cli.importers.cronicle_samples import CRONICLE
from tests.cli.importers.importing import units
from tests.cli.importers.terraform_samples import EXPRESSIONS, MODULE, job
from tests.growth.inputs import samples
from tests.support.build import NOW
from tocsin.api.check_ins.envelope import extract_check_ins
from tocsin.channels.discord import escape_markdown
from tocsin.channels.webhook_template import find_template_error
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.files.definitions import parse_documents
from tocsin.cli.imports.render import render_file
from tocsin.delivery.aws_errors import describe_function_error
from tocsin.delivery.deliver import parse_retry_after
from tocsin.delivery.http.excerpt import decode_excerpt
from tocsin.delivery.http.failure import CallFailed
from tocsin.delivery.http.headers import parse_headers
from tocsin.delivery.http.redirect import RequestHop, build_redirect_request
from tocsin.delivery.http.response import ResponseReader
from tocsin.delivery.http.url import parse_url
from tocsin.domain.calendars.dates import parse_date_list
from tocsin.domain.calendars.imports import select_entries
from tocsin.domain.calls.placeholders import JsonTemplate, Template
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.declared_outputs import read_answer, read_file
from tocsin.domain.executions.error_line import summary_line
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.jobs.parameter_patterns import matches, pattern_problem
from tocsin.domain.schedule.parsing import parse_schedule
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.secrets.redaction import masked_url
from tocsin.domain.secrets.value_masking import Mask
from tocsin.importers.errors import InvalidFile
from tocsin.importers.options import ImportOptions
from tocsin.importers.reader import import_file
from tocsin.services.calendars.icalendar_files import parse_icalendar
from tocsin.services.check_ins.translation import build_definition, read_check_in
from tocsin.services.hooks.bodies import find_value, parse_body
from tocsin.standalone.runner.config import ConfigError, parse_config
from tocsin.standalone.runner.output import Masker


@dataclass(frozen=True)
class Reader:
    parse: Callable[[str], object]
    samples: Sequence[str]
    errors: tuple[type[Exception], ...] = ()
    """How it refuses a text. Any other exception would be a crash or a 500."""
    limit: int = 300_000
    """The longest text that is tried, or that the parser's caller lets through."""

    def __call__(self, text: str) -> None:
        with suppress(*self.errors):
            self.parse(text)


def read_schedule(kind, text):
    parse_schedule({kind: text, "timezone": "Europe/Berlin"}, now=NOW).describe()


def read_pattern(pattern):
    # Past the caches, or a repeated input would cost nothing, and show the fuzzer no code.
    if pattern and pattern_problem.__wrapped__(pattern) is None:
        matches.__wrapped__(pattern, "aé1_")


def read_import(options, text):
    _, found = import_file(text, None, options, path="a", parse=partial(parse_documents, where="a"))
    render_file(found, "a")


def read_response(text):
    data, reader = text.encode("latin-1", "replace"), ResponseReader()
    reader.begin(to_head=False, max_body=1_000_000, excerpt=1_000_000)
    any(reader.feed(data[start : start + 1_400]) for start in range(0, len(data), 1_400))
    reader.end()
    headers = parse_headers(reader.headers)
    describe_function_error(decode_excerpt(reader.body, headers, size=reader.size, truncated=False))
    parse_retry_after(headers.retry_after or "", NOW)
    url = "https://example.com/a/b"
    if headers.location:
        build_redirect_request(
            RequestHop("POST", parse_url(url), url, [], b""), 302, headers.location
        )


def read_output(text):
    Masker(["password=x"]).feed(text.encode())
    Mask(["password=x"])(text, truncated=True)
    escape_markdown(summary_line(text) + mask_credentials(plain_text(text)))


def read_delivery(content_type, text):
    find_value(parse_body(text.encode(), content_type), "a.0.b")


def read_envelope(text):
    for check_in in map(read_check_in, extract_check_ins(text.encode(errors="replace"))):
        build_definition(check_in.config or {}, NOW)


ENVELOPES = [
    '{}\n{"type":"event","length":3}\na\nb\n{"type":"check_in"}\n{"check_in_id":"a-1","status":"ok",'
    f'"monitor_slug":"a","duration":1.5,"environment":"prod","monitor_config":{{{config}}}}}\n'
    for config in (
        '"schedule":{"type":"crontab","value":"*/5 2 * * * Asia/Tokyo"},"timezone":"UTC"',
        '"schedule":{"type":"interval","value":2,"unit":"day"},"failure_issue_threshold":"3"',
    )
]
OPTIONS = ImportOptions(now=NOW, base="https://shop.example", zone="UTC")
COMMANDS = replace(OPTIONS, commands=True, hostname="db", current_user="root")
IMPORT_ERRORS = (InvalidFile, CommandFailed)
SCRIPT = (
    "B=https://a.example\n"
    '0 1 * * * T=$(cat /t); [ `date` = 1 ] && curl -u "a:$T" -d a=b "${B:-x}/a"'
    " | tee x || { exit 1; }\n"
)
REQUEST = "0 1 * * * s=$(curl -s -o /dev/null -w '\\%{http_code}' https://a.example/); "
STATUS_TEST = f"A=a b\n{REQUEST}echo $A; [[ ! $s == [4-5]?* ]]\n"
RESPONSES = [
    "HTTP/1.1 302 Found\r\nLocation: ../a/./b?c=%41\r\n"
    "Retry-After: Thu, 01 Jan 2026 00:00:00 GMT\r\n"
    "Content-Type: text/html; charset=utf-16\r\nContent-Length: 2\r\n\r\n{}",
    'HTTP/1.1 200 OK\nA: b\n c\nTransfer-Encoding: chunked\n\n11;a\n{"errorType":"a"}\n0\nB: c\n\n',
]
RUNNER_FILE = (
    '[commands.backup]\nargv = ["/bin/backup", "-v"]\ntimeout = "1h 30m"\nenv = { A = "b" }\n'
)
DEFINITIONS = "jobs:\n- &a {name: a, tags: [b, 'c'], d: 1.5}\n- <<: *a\n  body: |\n    text\n---\n"

READERS = {
    "placeholders": Reader(Template.parse_url, [samples.URL], (ValueError,)),
    "placeholders in JSON": Reader(
        lambda text: JsonTemplate.parse({text: text.split("&")}), [samples.URL], (ValueError,)
    ),
    "webhook template": Reader(
        partial(find_template_error, content_type="application/json"),
        ['{"a": "{{ title }} {{ secret.A }}"}'],
    ),
    "url": Reader(masked_url, [samples.URL]),
    "pattern": Reader(
        read_pattern,
        [samples.JOB_FIELDS["params"]["who"]["pattern"], r"(a|[^b[c]]){2}\b"],
        limit=200,
    ),
    **{
        kind: Reader(partial(read_schedule, kind), [schedule[kind]], (InvalidInput,))
        for schedule in samples.SCHEDULES
        for kind in list(schedule)[:1]
    },
    "icalendar": Reader(
        lambda text: select_entries(parse_icalendar(text, range(2024, 2032)), [], ["a"]),
        [samples.ICALENDAR],
        (ValueError,),
    ),
    "dates": Reader(parse_date_list, [samples.DATE_LIST], (ValueError,)),
    "definitions": Reader(
        partial(parse_documents, where="a"), [DEFINITIONS, '{"a": [1], "b": 2}\n'], (CommandFailed,)
    ),
    "runner-file": Reader(parse_config, [RUNNER_FILE], (ConfigError,)),
    "crontab": Reader(
        partial(read_import, OPTIONS), [imports.CRONTAB, SCRIPT, STATUS_TEST], IMPORT_ERRORS
    ),
    "commands": Reader(
        partial(read_import, COMMANDS),
        [samples.CRONTAB, units("Environment=A=b\nExecStart=/bin/backup --to ${A} %n")],
        IMPORT_ERRORS,
    ),
    "terraform": Reader(
        partial(read_import, OPTIONS),
        [MODULE, imports.TERRAFORM, *(job(expression) for expression, _ in EXPRESSIONS[5:12:3])],
        IMPORT_ERRORS,
    ),
    "documents": Reader(
        partial(read_import, OPTIONS),
        [
            *(imports.KUBERNETES, imports.APP_ENGINE, imports.VERCEL, imports.DKRON),
            *(imports.CLOUD_SCHEDULER, imports.EVENTBRIDGE, imports.HEALTHCHECKS, imports.WORKFLOW),
        ],
        IMPORT_ERRORS,
    ),
    "cronicle": Reader(partial(read_import, OPTIONS), [CRONICLE], IMPORT_ERRORS),
    "response": Reader(read_response, RESPONSES, (CallFailed,)),
    "envelope": Reader(read_envelope, ENVELOPES, (InvalidInput,)),
    "output": Reader(read_output, [samples.OUTPUT]),
    "values": Reader(
        lambda text: (read_answer(["file"], text), read_file("file", text, has_failed=False)),
        ["rows=1\nfile=/a.sql\r\n", '{"file": 1.10, "a": [null]}'],
    ),
    "delivery": Reader(
        partial(read_delivery, "application/x-www-form-urlencoded"),
        ['{"a": [{"b": 1.5}]}', "a=%41+b&payload=%7B%7D"],
        (ValueError, RecursionError),
    ),
}
