"""Random request bodies, built by walking the declared schemas.

Objects, enumerations and booleans need nothing here. Any other field needs an entry in ``VALUES``,
or one in ``exemptions.py``. Times are short, so that a few virtual minutes cross every limit.
"""

from itertools import count

from tests.support.stories.clock import now, to_rfc3339
from tests.support.stories.deployment import FUNCTION, TARGET_FIELDS

TAGS = (["billing"], ["reports"], ["billing", "reports"])
POOLS = ("db", "api")


def after(*seconds):
    return lambda rng: to_rfc3339(round(now() + rng.choice(seconds)))


VALUES = {
    # By the name of a field, in any schema.
    "description": ["Closes the books"],
    "note": ["Looking into it"],
    "reason": ["Maintenance"],
    "tags": TAGS,
    "channels": [["ops"], ["ops"], ["ops"], []],
    "interval": [0, 1, 20, 60],
    "dry_run": [False, False, True],
    "enabled": [True, True, True, False],
    "duration": [60, 200],
    # Schedules
    "cron": ["* * * * *", "* * * * *", "*/2 * * * *", "*/5 * * * *"],
    "oncalendar": ["*:0/1", "*:0/2"],
    "every": [30, 60, 90],
    "at": after(5, 20, 60, 200),
    "anchor": after(-7, 25),
    "timezone": ["Europe/Berlin"],
    "starts_at": after(-60, 45),
    "ends_at": after(150, 400, 3_600),
    "jitter": [5],
    # Calendars. A scenario takes place on the eighth weekday of the month, Tuesday the 12th.
    "calendar": ["office"],
    "business_day": [8, 8, -14, 9],
    "repeat": [
        {"days": 1, "from": "2027-01-01"},
        {"weeks": 2, "from": "2027-01-11"},
        {"days": 2, "from": "2027-01-13"},
    ],
    "weekend": [["sat", "sun"]],
    "closed": [["2027-01-12"], ["2027-01-13"], ["2027-01-12", "2027-01-13"]],
    "open": [["2027-01-12"]],
    "CalendarIn.until": ["2030-12-31"],
    "on_demand": [True],
    # Jobs
    "owner": ["payments"],
    "params": [{"customer": {"default": "all", "pattern": "[a-z0-9]+"}}],
    "links": [[{"title": "Runbook", "url": "https://wiki.example.com/close"}]],
    "metadata": [{"team": "payments"}],
    "success": [["200-204"], ["2xx", "404"]],
    "pool": ["db", "db", "api"],
    "delivery": ["at_least_once", "at_least_once", "at_most_once"],
    "after": [["job-1"], ["job-1"], ["job-2"], ["job-2", "job-1"]],
    "wait": [20, 150],
    "RetryIn.max_attempts": [1, 2, 3],
    "RetryIn.initial": [1, 25, 70],
    "RetryIn.factor": [1, 2],
    "RetryIn.max": [70, 100],
    "RetryIn.jitter": [0, 0.2],
    "RetryIn.on": [["5xx", "429", "timeout", "exit"], ["timeout"], ["5xx", "keyword"]],
    "MisfireIn.grace": [5, 400],
    "MisfireIn.max": [2],
    # Targets
    "timeout": [10, 10, 45, 100],
    "success_keywords": [["done"]],
    "failure_keywords": [["error"]],
    "method": ["PUT"],
    "headers": [{"X-Team": "payments"}],
    "body": [{"day": "{{ fire_date-1 }}"}, {"from": "{{ since }}", "to": "{{ fire_time }}"}],
    "body_text": ["{{ fire_time }}"],
    "body_base64": ["AAEC"],
    "auth": [
        {"type": "basic", "username": "tocsin", "password": "{{ secret.TOKEN }}"},
        {"type": "bearer", "token": "{{ secret.TOKEN }}"},
    ],
    "secret": ["SIGNING"],
    "redirects": [2],
    "exchange": ["billing"],
    "message_group": ["billing"],
    "DeferredIn.deadline": [100, 300],
    "heartbeat_timeout": [30, 60],
    "start_timeout": [45, 200],
    "shell": ["/bin/sh"],
    "env": [{"DAY": "{{ fire_date }}"}, {"FROM": "{{ since }}"}],
    "user": ["postgres"],
    "directory": ["/srv"],
    "stdin": ["yes"],
    "kill_after": [5],
    "keep_background": [True],
    "exit_codes": [[0, 3]],
    "labels": [["db"], ["db"], ["web"]],
    # Pools
    "concurrency": [0, 1, 1, 1, 2],
    "rate": ["1/minute", "4/minute", "10/hour"],
    "burst": [1, 2],
    "max_wait": [20, 100],
    "expire_after": [40, 150],
    # Rules and silences
    "names": [["job-1"], ["job-*"]],
    "kinds": [["job"], ["job"], ["job", "monitor", "component"]],
    "RuleIn.on": lambda rng: rng.choice((["failed"], ["failed", "missed"], None)),
    "failures": [2, 3],
    "late": [5, 40],
    "longest_run": [5, 60],
    "remind": [300],
    "EscalationIn.after": [60],
    "EscalationIn.channels": [["ops"]],
    "pause_after": [1, 2, 3],
    "skipped_percent": [5, 20],
    "position": [0, 1],
    "recurring": [{"cron": "*/6 * * * *"}],
    # Actions
    "until": after(20, 100, 300),
    "TriggerIn.params": [{"customer": "42"}],
    "TriggerIn.fire_time": after(-45, -3_600),
    "RetriesIn.since": after(-100, -3_600, -3_600),
    "RetriesIn.until": after(-60, 0),
    "BackfillIn.from": after(-130, -130, -400),
    "BackfillIn.params": [{"customer": "42"}],
    "BackfillIn.to": after(-60, 0),
    "RepairIn.from": after(-130, -400),
    "RepairIn.to": after(-60, 0),
    "error_kind": ["http_status", "timeout"],
}
"""Values to choose from, or a function of the random generator; ``None`` defers to the schema."""

LIKELY = {"timeout", "retry", "overlap", "concurrency", "max_wait", "heartbeat_timeout"}
"""Fields whose default would leave little to happen within minutes."""

NEEDS = {
    **{
        f"{schedule}.{field}": ["calendar"]
        for schedule in ("CronIn", "OnCalendarIn")
        for field in ("when_closed", "business_day")
    },
    "JobIn.wait": ["after"],
    "PoolIn.burst": ["rate"],
    "TargetIn.user": ["shell"],
    "TargetIn.directory": ["shell"],
    "SilenceIn.recurring": ["duration"],
    "SilenceIn.duration": ["recurring"],
}
"""Fields that are invalid without others."""

TARGETS = {
    "url": {"url": "https://app.example.com/REVISION"},
    "command": {"command": "work", "runner": ["db"], "args": ["REVISION"]},
    "function": {"function": FUNCTION, "path": "/REVISION"},
    "log": {"log": "REVISION"},
    "amqp": {
        "amqp": "amqps://rabbit.example.com",
        "routing_key": "REVISION",
        "auth": VALUES["auth"][0],
    },
    "sqs": {
        "sqs": "https://sqs.eu-west-1.amazonaws.com/123456789012/REVISION",
        "credential": "aws",
        "body": {"task": "close"},
    },
}
"""What each kind requires. A call shows by its revision which definition it was made from."""


class Generator:
    """Each seed favours other fields, so that no field always masks another."""

    def __init__(self, declarations, rng):
        self._declarations = declarations
        self._rng = rng
        self._shares = {}
        self._revisions = count(1)
        self.favourites = set()
        """Items and schemas to generate whenever possible."""

    def favoured(self, item):
        return item in self.favourites and self._rng.random() < 0.8

    def has_favourite(self, *items):
        """Like ``favoured``, but also for the fields of a schema and the choices of a field."""
        prefixes = tuple(item + separator for item in items for separator in ".=")
        found = any(one in items or one.startswith(prefixes) for one in self.favourites)
        return found and self._rng.random() < 0.8

    def _wants(self, name, field):
        item = f"{name}.{field}"
        if item not in self._shares:
            self._shares[item] = 0.85 if field in LIKELY else self._rng.choice((0, 0.1, 0.3, 0.7))
        nested = self._declarations.objects(self._declarations.fields(name)[field])
        return self.has_favourite(item, *nested) or self._rng.random() < self._shares[item]

    def object(self, name, among=None, /, **given):
        """Return an object with its required fields, the ``given`` ones, and some others."""
        values = {
            field: self.value(name, field)
            for field in among or self._declarations.fields(name)
            if field not in given
            and (field in self._declarations.required(name) or self._wants(name, field))
        }
        for field in [*values]:
            for other in NEEDS.get(f"{name}.{field}", ()):
                values.setdefault(other, self.value(name, other))
        return {field: one for field, one in (values | given).items() if one is not None}

    def value(self, name, field):
        """Return a value for a field, or ``None`` if there is no way to make one."""
        rng, schema = self._rng, self._declarations.fields(name)[field]
        choices = self._declarations.choices(schema)
        favoured = [one for one in choices if self.favoured(f"{name}.{field}={one}")]
        values = None if favoured else VALUES.get(f"{name}.{field}", VALUES.get(field))
        if (
            values
            and (value := values(rng) if callable(values) else rng.choice(values)) is not None
        ):
            return value
        if choices and "'array'" in str(schema):
            return favoured or rng.sample(choices, rng.randint(1, len(choices)))
        if choices:
            return rng.choice(favoured or choices)
        objects = self._declarations.objects(schema)
        if objects == ["TargetIn"]:
            return self._target()
        favoured = [name for name in objects if self.has_favourite(name)]
        return self.object(rng.choice(favoured or objects)) if objects else None

    def _target(self):
        kinds = ["url"] * 8 + ["command"] * 3 + list(TARGETS)
        favoured = [
            kind
            for kind in TARGETS
            if any(self.has_favourite(f"TargetIn.{field}") for field in TARGET_FIELDS[kind])
        ]
        kind = self._rng.choice(favoured or kinds)
        revision = f"rev-{next(self._revisions)}"
        required = {field: _fill(one, revision) for field, one in TARGETS[kind].items()}
        return self.object("TargetIn", TARGET_FIELDS[kind], **required)


def _fill(value, revision):
    if isinstance(value, list):
        return [_fill(one, revision) for one in value]
    return value.replace("REVISION", revision) if isinstance(value, str) else value
