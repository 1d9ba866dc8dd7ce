"""Valid input with more syntax than the examples of the OpenAPI document have."""

from tests.api.harness import JOB, JOBS
from tests.api.operations import API

URL = "https://example.com/a/{{ fire_date-1 }}?key=a%20b&c={{ job_name }}"
TEXT = "Run {{ execution_id }} of {{{{ it"
AUTH = {"type": "basic", "username": "a", "password": "{{ secret.CLIENT_SECRET }}"}

ICALENDAR = """\
BEGIN:VCALENDAR
BEGIN:VTIMEZONE
TZID:Own
BEGIN:STANDARD
DTSTART:19701025T030000
RRULE:FREQ=YEARLY;BYMONTH=10;BYDAY=-1SU
TZOFFSETFROM:+0200
TZOFFSETTO:+0100
END:STANDARD
END:VTIMEZONE
BEGIN:VEVENT
UID:a
SUMMARY:Stock\\, taking
CATEGORIES:Public,Holiday
DESCRIPTION:State Observance - in
  Texas
DTSTART;VALUE=DATE:20260105
RRULE:FREQ=MONTHLY;INTERVAL=2;BYDAY=1MO,-1FR;COUNT=3
EXDATE;VALUE=DATE:20260302
END:VEVENT
BEGIN:VEVENT
UID:a
RECURRENCE-ID;VALUE=DATE:20260105
DTSTART;TZID=Own:20260106T000000
DURATION:P1D
END:VEVENT
BEGIN:VEVENT
UID:b
DTSTART;VALUE=DATE:20000105
RDATE;VALUE=DATE:20000106,20000107
END:VEVENT
BEGIN:VEVENT
DTSTART;TZID=Own:20000105T000000
DTEND;TZID=Own:20000106T000000
RRULE:FREQ=DAILY;UNTIL=20000110T000000Z
END:VEVENT
END:VCALENDAR
"""
DATE_LIST = 'Holidays\n2026-12-24..2026-12-31 Winter\n1;"Mon, 4 Jan 2027";Stock\nMay 1, 2026\n'

SCHEDULES = [
    {"cron": "0,30 9-17/2 L JAN-MAR MON#2", "timezone": "Europe/Berlin", "jitter": "1m 30s"},
    {"oncalendar": "Mon..Fri *-1,2-1/2 09:00:00\nSat 10:00", "ends_at": "2030-01-01T00:00:00.5Z"},
    {"every": "PT1H30M", "anchor": "2026-01-01T00:00:00+01:00"},
    {"at": "2030-01-01T09:00:00Z"},
]
TARGETS = [
    {"url": URL, "headers": {"X-Run": TEXT}, "body": {"a": [TEXT]}, "success_keywords": ["ok"]},
    {"url": URL, "body_text": TEXT, "auth": AUTH},
    {"url": URL, "body_base64": "YWJj", "deferred": {"deadline": "1h"}},
    {"log": TEXT},
    {
        "sqs": "https://sqs.eu-west-1.amazonaws.com/123456789012/a.fifo",
        "message_group": "a",
        "body_text": TEXT,
        "credential": "aws",
    },
    {"amqp": "amqp://broker.example.com/a", "auth": AUTH, "exchange": "a.b", "routing_key": TEXT},
    {
        "command": "echo 'a' \"$B\" | cat",
        "shell": "/bin/sh",
        "runner": ["db"],
        "env": {"B": TEXT},
        "stdin": "a\n",
        "user": "backup",
        "directory": "/srv/a",
    },
    {"command": "backup", "runner": ["db"], "args": [TEXT]},
]
JOB_FIELDS = {
    "params": {"who": {"default": "é", "pattern": r"(?i)[\pL\S]{1,4}|\d", "path": "a.0.b"}},
    "success": ["200-204"],
    "links": [{"title": "Runbook", "url": "https://example.com/a"}],
    "metadata": {"team": "a"},
}
CREDENTIAL = {
    "origins": ["https://sqs.eu-west-1.amazonaws.com"],
    "type": "aws",
    "access_key_id": "AKIAEXAMPLE",
    "secret_access_key": "{{ secret.CLIENT_SECRET }}",
}
CHANNELS = {
    "webhook": {"url": "https://example.com/a1b2c3d4e5?token=a", "headers": {"X-Key": "a"}},
    "email": {
        "host": "smtp.example.com",
        "from": "Tocsin <a.b@example.com>",
        "to": ["b@example.com"],
    },
    "slack": {"token": "xoxb-1-2-abc", "channel": "#ops", "mention": "U0123456"},
    "discord": {"url": "https://discord.com/api/webhooks/1/abc"},
}

OUTPUT = (
    'Traceback (most recent call last):\n  File "a.py", line 1, in b\n'
    "\x1b[31mOSError\x1b[0m: https://a:b@example.com/?token=abc password=x\r50%\b\x1b[1A\n"
)

BODIES = {
    ("post", f"{API}/runs/{{token}}/output"): [OUTPUT],
    ("post", JOBS): [
        JOB | JOB_FIELDS,
        *(JOB | {"schedule": schedule} for schedule in SCHEDULES),
        *(JOB | {"target": target} for target in TARGETS),
    ],
    ("put", f"{API}/calendars/{{name}}"): [
        {"import_text": DATE_LIST, "import_except": ["Stock"], "closed": ["2026-05-04 Move"]},
    ],
    ("put", f"{API}/credentials/{{name}}"): [CREDENTIAL],
    ("put", f"{API}/channels/{{name}}"): [
        {"kind": kind, "settings": settings} for kind, settings in CHANNELS.items()
    ],
    ("put", f"{API}/rules/{{name}}"): [{"when": {"names": ["a*[b-c]?"]}, "channels": ["ops"]}],
}
"""Further bodies for operations of the document."""

CRONTAB = 'MAILTO=""\nA=1\n0 3 * * mon flock -n /l backup --to "$A" >/dev/null 2>&1\n'
RUNNER = f"{API}/runner"
RUN = f"{RUNNER}/runs/{{ref}}"
CLAIM = {"claim": "claim-of-this-run"}
RUNNER_SCHEDULES = {"backup": {"schedule": {"cron": "0 3 * * *"}}}
UNIQUE = "name-of-this-request"
"""In a body, this becomes a new name each time, so that creating it can succeed again."""

CHECKS = "/api/v{version}/checks"
CHECK = {
    "name": "A b",
    "tags": "a b",
    "schedule": "0 3 * * *",
    "tz": "UTC",
    "failure_kw": "a,b",
    "channels": "ops",
}
DISTRIBUTED_SCHEDULES = "/compat/distributed-scheduler/api/schedules"
DISTRIBUTED_SCHEDULE = {
    "name": "A report",
    "cronExpression": "0 9 * * *",
    "agentId": "a",
    "agentUrl": "https://example.com/a",
    "headers": {"A": "b"},
    "payload": {"a": "{{ b }}"},
}
SCHEDULER_JOBS = "/compat/job-scheduler/api/jobs"
SCHEDULER_JOB = {
    "schedule": "31 10-15 1 * * MON-FRI",
    "api": "https://example.com/a",
    "type": "ATLEAST_ONCE",
}
SCHEDULED_DB_JOBS = "/compat/scheduled-db/jobs"
TASKS = "/compat/task-scheduler/tasks"
TASK = {"description": "Water {{ plants }}", "time": "2030-01-01T08:00:00+02:00", "recurring": True}

UNDOCUMENTED = {
    ("post", "/ping/{ping}/1?rid=019b76da-a800-7085-8499-a6bbcaf0e01d"): OUTPUT,
    ("post", "/hooks/{token}"): {"a": [{"b": "c"}]},
    ("post", f"{CHECKS}/"): CHECK | {"unique": ["name"]},
    ("post", f"{CHECKS}/{{check}}"): CHECK,
    ("post", f"{CHECKS}/{{check}}/pause"): {"a": "b"},
    ("post", f"{CHECKS}/{{check}}/resume"): {"a": "b"},
    ("post", f"{RUN}/take"): CLAIM | {"wait": 0},
    ("post", f"{RUN}/heartbeat"): CLAIM,
    ("post", f"{RUN}/output"): OUTPUT,
    ("post", f"{RUN}/result"): CLAIM
    | {
        "exit_code": 1,
        "signal": "SIGTERM",
        "stopped": "timeout",
        "error": "OSError: password=x",
        "success_codes": [0],
        "duration_ms": 1_234,
        "cpu_ms": 80,
        "peak_memory_bytes": 4_096,
        "stopped_processes": 1,
        "during_shutdown": False,
    },
    ("post", f"{RUNNER}/enrol"): {"name": UNIQUE, "key": f"tcs_runner_{'k' * 43}{UNIQUE}"},
    ("post", f"{RUNNER}/check"): {"schedules": RUNNER_SCHEDULES},
    ("post", f"{RUNNER}/crontab"): {
        "text": CRONTAB,
        "user": "root",
        "timezone": "UTC",
        "cronie": False,
        "pam": "cron",
        "environment": {"PATH": "/bin"},
        "expired_users": ["old"],
        "variables": {"B": "b"},
        "notify_output": [],
        "taken": ["backup"],
    },
    ("post", DISTRIBUTED_SCHEDULES): DISTRIBUTED_SCHEDULE,
    ("put", f"{DISTRIBUTED_SCHEDULES}/{{schedule_id}}"): DISTRIBUTED_SCHEDULE,
    ("post", SCHEDULER_JOBS): SCHEDULER_JOB,
    ("put", f"{SCHEDULER_JOBS}/{{job_id}}"): SCHEDULER_JOB,
    ("post", SCHEDULED_DB_JOBS): {
        "type": "unico",
        "timestamp": "2030-01-01T00:01:00Z",
        "webhook_url": "https://example.com/a",
        "payload": {"a": [1]},
    },
    ("post", f"{SCHEDULED_DB_JOBS}/{{job_id}}/cancel"): {"reason": "A mistake"},
    ("post", "/compat/scheduled-db/join"): {"node_id": "node of inc-a", "address": "a:7000"},
    ("post", TASKS): TASK,
    ("put", f"{TASKS}/{{task_id}}"): TASK,
    ("post", f"{RUNNER}/poll"): {
        "capacity": 1,
        "wait": 0,
        "commands": ["backup"],
        "schedules": RUNNER_SCHEDULES,
    },
}
"""Bodies for the routes that the document leaves out, or gives no body."""

_NUMBERS = (0, -1, 0.5, 1e308, -1e308, 2**31, 2**53, 2**63, 2**64 - 1, -(2**63))
_TEXTS = (
    *(
        "",
        " ",
        "²",
        "٣",
        "\u2028",
        "İß",
        "9" * 30,
        "9" * 5_000,
        "1e999",
        "nan",
        "-1",
        "0s",
        "36525d",
    ),
    *("0001-01-01", "9999-12-31", "0001-01-01T00:00:00+23:59", "9999-12-31T23:59:60-23:59"),
    *("1970-01-01T00:00:00Z", "http://[", "http://a:99999", "https://xn--", "../", "***"),
)
ODD_PARAMETERS = (*_NUMBERS, *_TEXTS)
ODD_VALUES = (None, True, [], {}, [None], [[]], [{}], {"": None}, *ODD_PARAMETERS)
"""Values at the edges of numbers, dates, Unicode and URLs."""
