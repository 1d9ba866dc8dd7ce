"""The requests beside which a node keeps its promise. The list is not meant to grow."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from itertools import cycle
from typing import Any
from urllib.parse import urlsplit

import orjson
from tests.support.processes.process import now_ms, rfc3339

API = "/api/v1"
MIB = 1_048_576
YEARLY = {"cron": "0 0 1 1 *"}
ORDINARY = "applying 2,000 small jobs"

OLD_RULES = "".join(
    f"BEGIN:VEVENT\nUID:{number}\nDTSTART;VALUE=DATE:00010101\n"
    "RRULE:FREQ=DAILY;BYMONTH=12;BYMONTHDAY=24\nEND:VEVENT\n"
    for number in range(5)
)

_NOT_PER_NAMESPACE = re.compile(r"/(events|doctor|session|cluster/members|limits)|/test$")
"""Endless streams, routes for the whole installation, and those that call other servers."""


@dataclass(frozen=True, slots=True)
class Request:
    """A request, and what it is reported as."""

    label: str
    method: str
    path: str
    body: bytes | None = None
    until: int = 0
    """It is repeated until this time."""
    key: str | None = None
    """The key to send, if not the namespace's own."""


def _request(label: str, method: str, path: str, body: object = None) -> Request:
    encoded = body if body is None or isinstance(body, bytes) else orjson.dumps(body)
    return Request(f"{method} {path}: {label}", method, API + path, encoded)


def phases(
    document: Mapping[str, Any], url: str, scale: float, fetch: Callable[[Request], Any]
) -> Iterator[tuple[str, Callable[[], Sequence[Request]]]]:
    """Yield each phase's name, and the function that builds its requests.

    Jobs call ``url``. ``fetch`` sends a request that prepares a phase, and returns the response.
    """

    def jobs(count: int, prefix: str = "job", **fields: object) -> list[dict[str, Any]]:
        job = {"schedule": YEARLY, "target": {"url": url}, **fields}
        return [{"name": f"{prefix}-{number}", **job} for number in range(int(count * scale))]

    def file(label: str, route: str, owner: str | None = None, **resources: object) -> Request:
        return _request(label, "POST", route, {"owner": owner, "resources": resources})

    def linked(count: int, prefix: str, parents: Callable[[int], Sequence[int]]) -> list[Any]:
        listed = jobs(count, prefix)
        for number, job in enumerate(listed):
            job["after"] = [f"{prefix}-{parent % len(listed)}" for parent in parents(number)]
        return listed

    def ordinary_applies() -> Sequence[Request]:
        names = [f"small{number}" for number in range(5)]
        return [file("2,000 jobs", "/apply", name, jobs=jobs(2_000, name)) for name in names]

    def applies() -> Sequence[Request]:
        monitors = [{"name": f"monitor-{number}"} for number in range(int(500 * scale))]
        return [file("30,000 jobs", "/apply", "set", jobs=jobs(30_000), monitors=monitors)]

    def plans() -> Sequence[Request]:
        empty = b"{}," * int(10 * MIB * scale) + b"{}"
        target = {"url": url, "body": "{{" + " " * 2_000 + "x"}
        return [
            file("500,000 jobs", "/plan", jobs=jobs(500_000, "new")),
            file("30,000 invalid jobs", "/plan", jobs=jobs(30_000, "new", schedule=1)),
            _request(
                "30 MB of empty entries", "POST", "/plan", b'{"resources":{"jobs":[%b]}}' % empty
            ),
            file("a cycle of 20,000", "/plan", jobs=linked(20_000, "new", lambda at: [at + 1])),
            file("an open placeholder", "/plan", jobs=jobs(10, "new", target=target)),
        ]

    def rehearsals() -> Sequence[Request]:
        often = {"cron": "*/7 * * * *", "timezone": "Australia/Lord_Howe"}
        imported = {"import_text": f"BEGIN:VCALENDAR\n{OLD_RULES}END:VCALENDAR\n"}
        return [
            _request("1,000 jobs", "POST", "/jobs:rehearse", {"jobs": jobs(1_000, schedule=often)}),
            _request("10,000 jobs", "POST", "/jobs:compare", {"jobs": jobs(10_000)}),
            _request("old daily rules", "POST", "/calendars/a/rehearse", imported),
            _request("old daily rules", "PUT", "/calendars/b", imported),
            _request("a country", "PUT", "/calendars/a", {"country": "US"}),
            _request("a country", "POST", "/calendars/a/refresh"),
        ]

    def batches() -> Sequence[Request]:
        empty = b'{"jobs":[%b]}' % (b"{}," * int(20 * MIB * scale) + b"{}")
        unknown = {f"field{number}": 0 for number in range(100)}
        cycles = linked(10_000, "cycle", lambda at: range(at + 1, at + 21))
        chains = linked(500, "chain", lambda at: [at - 1] if at % 100 else [])
        joins = linked(2_000, "join", lambda at: range(at % 20) if at >= 20 else [])
        wide = jobs(10_000, "wide", target={"url": url, "body": "x" * 3_000})
        for job in wide:
            job["tags"] = [f"{number}-{job['name']}" for number in range(20)]
        return [
            _request("10,000 jobs with tags and bodies", "POST", "/jobs:batch", {"jobs": wide}),
            _request("jobs with many parents", "POST", "/jobs:batch", {"jobs": joins}),
            _request("10,000 jobs", "POST", "/jobs:batch", {"jobs": jobs(10_000, "posted")}),
            _request("10,000 jobs", "PUT", "/jobs:batch", {"jobs": jobs(10_000, "put")}),
            _request("60 MB of empty entries", "POST", "/jobs:batch", empty),
            _request("invalid jobs", "PUT", "/jobs:batch", {"jobs": jobs(300, "new", **unknown)}),
            _request("cycles", "POST", "/jobs:batch", {"jobs": cycles}),
            _request("chains of 100", "PUT", "/jobs:batch", {"jobs": chains}),
        ]

    def calendar_edits() -> Sequence[Request]:
        users = jobs(10_000, "office", schedule={**YEARLY, "calendar": "office"})
        return [
            _request("no dates", "PUT", "/calendars/office", {}),
            _request("its jobs", "PUT", "/jobs:batch", {"jobs": users}),
            _request("for 10,000 jobs", "PUT", "/calendars/office", {"closed": ["2031-01-02"]}),
            _request("in use", "DELETE", "/calendars/office"),
        ]

    def large_definitions() -> Sequence[Request]:
        params = {
            f"p{number}": {"pattern": rf"\p{{L}}{{{number + 25}}}|", "default": ""}
            for number in range(20)
        }
        job = {"schedule": YEARLY, "target": {"url": url, "body": [[]] * 85_000}, "params": params}
        text = {"url": url, "body": "x" * 260_000}
        owns = {"jobs": {f"job-{number}": "0" * 36 for number in range(int(500_000 * scale))}}
        return [
            _request("the largest job", "PUT", "/jobs/a", job),
            _request("the largest job", "PATCH", "/jobs/a", {"description": "changed"}),
            _request("a monitor", "PUT", "/monitors/a", {}),
            _request("64 MB", "PUT", "/jobs:batch", {"jobs": jobs(250, "big", target=text)}),
            _request("64 MB", "POST", "/jobs:batch", {"jobs": jobs(250, "atomic", target=text)}),
            _request("500,000 names", "PUT", "/owners/a", {"owns": owns}),
        ]

    def family(name: str, count: int, **fields: object) -> Sequence[Request]:
        children = jobs(count, name, schedule=None, after=[name], **fields)
        last = {**jobs(1_000, name)[0], "after": [job["name"] for job in children[:20]]}
        size = 20 if fields else 10_000
        return [
            _request(
                "a parent", "PUT", f"/jobs/{name}", {"schedule": YEARLY, "target": {"url": url}}
            ),
            *(
                _request(name, "PUT", "/jobs:batch", {"jobs": children[start : start + size]})
                for start in range(0, len(children), size)
            ),
            _request("20 parents", "PUT", f"/jobs/{name}-last", last | {"name": f"{name}-last"}),
            _request(name, "PATCH", f"/jobs/{name}", {"schedule": {"cron": "0 0 2 1 *"}}),
            _request("20 parents", "PATCH", f"/jobs/{name}-last", {"description": "changed"}),
            *(
                _request(name, "GET", f"/jobs/{name}/{view}")
                for view in ("dependencies", "periods:grid")
            ),
        ]

    def many_children() -> Sequence[Request]:
        on_demand = {"schedule": {"on_demand": True}, "target": {"log": "x"}}
        followers = jobs(30_000, "follower", schedule=None, after=["trigger"], target={"log": "x"})
        return [
            _request("a parent", "PUT", "/jobs/trigger", on_demand),
            *(
                _request("followers", "PUT", "/jobs:batch", {"jobs": followers[at : at + 10_000]})
                for at in range(0, len(followers), 10_000)
            ),
            # Its children start during the following requests.
            _request("followers", "POST", "/jobs/trigger/trigger"),
            *family("many", 30_000),
        ]

    def scheduled_children() -> Sequence[Request]:
        due = now_ms() + round(5_000 + 30_000 * scale)
        parent = {"schedule": {"at": rfc3339(due)}, "target": {"log": "x"}}
        children = jobs(30_000, "timed", schedule=None, after=["timed"], target={"log": "x"})
        waiting = _request("while they fire", "GET", "/executions?limit=1")
        return [
            _request("a parent", "PUT", "/jobs/timed", parent),
            *(
                _request("children", "PUT", "/jobs:batch", {"jobs": children[at : at + 10_000]})
                for at in range(0, len(children), 10_000)
            ),
            replace(waiting, until=due + round(3_000 + 20_000 * scale)),
        ]

    def large_children() -> Sequence[Request]:
        target = {"url": url, "body": [[]] * 85_000}
        return [
            _request("a pool", "PUT", "/pools/large", {"concurrency": 1}),
            *family("large", 300, target=target, pool="large"),
            _request("large jobs", "PUT", "/pools/large", {"concurrency": 2}),
        ]

    def large_fires() -> Sequence[Request]:
        dates = [f"since {{{{fire_date-{days}}}}}" for days in range(2_000)]
        bodies = ([*[[]] * 85_000, dates[0]], [*[[]] * 68_000, *dates])
        firing = jobs(60, "firing", schedule={"every": "1s"}, misfire={"policy": "all", "max": 500})
        for job, body in zip(firing, cycle(bodies)):
            job["target"] = {"url": url, "body": body}
        return [
            _request("the largest jobs", "PUT", "/jobs:batch", {"jobs": firing[start : start + 5]})
            for start in range(0, len(firing), 5)
        ] + [_request("while they fire", "GET", "/executions?limit=1")] * 500

    def keywords() -> Sequence[Request]:
        # Each form of each keyword fits the text up to its last bytes.
        listed = [f"xxxé{number}xx" for number in range(100)]
        filters = {"success_keywords": listed, "failure_keywords": listed}
        target = {"url": f"{url}?bytes={MIB}", **filters}
        job = {"schedule": YEARLY, "target": target, "retry": {"max_attempts": 1}}
        reports = ({"status": "succeeded", "message": "x" * size} for size in (99_000, 900_000))
        return [
            _request("200 keywords", "PUT", "/monitors/searching", filters),
            *(_request("200 keywords", "POST", "/monitors/searching/reports", r) for r in reports),
            _request("200 keywords", "PUT", "/jobs/searching", job),
            *[_request("a long response", "POST", "/jobs/searching/trigger")] * 3,
        ]

    def large_triggers() -> Sequence[Request]:
        job = {"schedule": YEARLY, "target": {"url": url}, "pool": "held"}
        trigger = _request(
            "the largest body", "POST", "/jobs/held/trigger", {"body": [[]] * 85_000}
        )
        return [
            _request("closed", "PUT", "/pools/held", {"concurrency": 0}),
            _request("in a pool", "PUT", "/jobs/held", job),
            *[trigger] * int(200 * scale),
            _request("opened", "PUT", "/pools/held", {"concurrency": 200}),
            *[_request("while they start", "GET", "/jobs/held")] * 100,
        ]

    def deliveries() -> Sequence[Request]:
        # Each step of each path is a search through the body.
        params = {f"p{number}": {"default": "", "path": f"a.b.p{number}"} for number in range(20)}
        job = {"target": {"url": url}, "params": params, "pool": "delivered"}
        fetch(_request("closed", "PUT", "/pools/delivered", {"concurrency": 0}))
        fetch(_request("20 parameters", "PUT", "/jobs/delivered", job))
        path = urlsplit(fetch(_request("its URL", "POST", "/jobs/delivered/hook"))["url"]).path
        longest = orjson.dumps({"a": {"b": dict.fromkeys(params, "\N{BELL}" * 1_000)}})
        nested = (b'{"a":{"b":{"c":[%b0]}}}' % (b"[]," * count) for count in (340_000, 11_000_000))
        return [
            *(Request(f"a delivery of {len(body):,} bytes", "POST", path, body) for body in nested),
            *[Request("the longest parameters", "POST", path, longest)] * int(1_000 * scale),
            _request("the longest parameters", "GET", "/executions?job=delivered&limit=1000"),
            _request("opened", "PUT", "/pools/delivered", {"concurrency": 1_000}),
            *[_request("while they start", "GET", "/jobs/delivered")] * 200,
        ]

    def long_queues() -> Sequence[Request]:
        params = {f"p{number}": {"default": ""} for number in range(20)}
        job = {"target": {"url": url}, "params": params, "pool": "full", "overlap": "queue"}
        longest = {"params": dict.fromkeys(params, "\N{BELL}" * 1_000)}
        edits = ({"overlap": "allow"}, {"pool": "also-full"}, {"overlap": "queue"})
        return [
            _request("closed", "PUT", "/pools/full", {"concurrency": 0}),
            _request("closed", "PUT", "/pools/also-full", {"concurrency": 0}),
            _request("in a pool", "PUT", "/jobs/queued", job),
            *(
                _request("a long queue", "POST", "/jobs/queued/trigger", body)
                for body in [longest, {}] * int(2_000 * scale)
            ),
            *(_request("a long queue", "PATCH", "/jobs/queued", edit) for edit in edits),
            _request("a long queue", "POST", "/jobs/queued/pause"),
            _request("a long queue", "DELETE", "/jobs/queued"),
        ]

    def runner_files() -> Sequence[Request]:
        runner = {"name": f"host-{now_ms()}", "allow_schedules": True}
        key = fetch(_request("with schedules", "POST", "/runners", runner))["key"]
        schedules = {f"c{number}": {"schedule": YEARLY} for number in range(int(2_000 * scale))}
        poll = {"schedules": schedules, "commands": list(schedules), "capacity": 1, "wait": 0}
        nested = {"schedules": {"c": {"schedule": [[]] * 340_000}}}
        requests = [
            _request("2,000 schedules", "POST", "/runner/check", {"schedules": schedules}),
            *[_request("2,000 schedules", "POST", "/runner/poll", poll)] * 5,
            _request("340,000 values", "POST", "/runner/check", nested),
        ]
        return [replace(request, key=key) for request in requests]

    def large_metadata() -> Sequence[Request]:
        described = jobs(1_000, "0-described", metadata={"a": [[]] * 5_400})
        return [
            *(
                _request(
                    "the largest metadata", "PUT", "/jobs:batch", {"jobs": described[at : at + 100]}
                )
                for at in range(0, len(described), 100)
            ),
            *[_request("the largest metadata", "GET", "/jobs?limit=1000")] * 3,
        ]

    def many_attempts() -> Sequence[Request]:
        target = {"url": f"{url}?bytes=4096", "failure_keywords": ["x"]}
        retry = {"max_attempts": 100, "initial": "100ms", "factor": 1, "on": ["keyword"]}
        job = {"schedule": YEARLY, "target": target, "retry": retry}
        listing = _request("while they fail", "GET", "/executions?limit=1000")
        return [
            _request("100 attempts", "PUT", "/jobs/failing", job),
            *[_request("100 attempts", "POST", "/jobs/failing/trigger")] * int(200 * scale),
            replace(listing, until=now_ms() + round(10_000 + 30_000 * scale)),
        ]

    def long_secrets() -> Sequence[Request]:
        body = [f"{{{{ secret.LONG{number} }}}}" for number in range(3)]
        job = {"schedule": YEARLY, "target": {"url": f"{url}?bytes=4096", "body": body}}
        return [
            *(
                # Most encodings change these characters.
                _request("64 kB", "PUT", f"/secrets/LONG{n}", {"value": f"{n}" + "é<'/ " * 10_000})
                for n in range(3)
            ),
            _request("long secrets", "PUT", "/jobs/secretive", job),
            *[_request("long secrets", "POST", "/jobs/secretive/trigger")] * int(100 * scale),
        ]

    def large_calendars() -> Sequence[Request]:
        days = (date(2027, 1, 1) + timedelta(2 * number) for number in range(4_000))
        calendar = orjson.dumps({"closed": [f"{day} {'x' * 100}" for day in days]})
        return [
            _request("4,000 dates", "PUT", f"/calendars/large-{number}", calendar)
            for number in range(int(100 * scale))
        ]

    def many_rules() -> Sequence[Request]:
        def selecting(kind: str) -> list[dict[str, Any]]:
            # Each pattern fits the monitor's name up to its last characters, so all of it is read.
            return [
                {
                    "name": f"r{number}",
                    "when": {"names": [f"{'*x' * 45}*{kind}{number}-{at}" for at in range(100)]},
                }
                for number in range(int(1_000 * scale))
            ]

        def failure(number: int) -> Iterator[Request]:
            path = f"/monitors/{'x' * 90}{number}"
            yield _request("a monitor", "PUT", path, {})
            for status in ("failed", "succeeded", "failed"):
                yield _request("all rules", "POST", f"{path}/reports", {"status": status})

        rules, silences = selecting("r"), selecting("s")
        return [
            file("200,000 patterns", "/apply", "rules", rules=rules, silences=silences),
            *(request for number in range(2) for request in failure(number)),
            *(_request("all rules", "GET", path) for path in ("/rules", "/silences") * 10),
            *[_request("all silences", "GET", "/incidents")] * 2,
        ]

    def deletions() -> Sequence[Request]:
        return [
            _request("no dates", "PUT", "/calendars/unused", {}),
            _request("in a large namespace", "DELETE", "/calendars/unused"),
        ]

    yield ORDINARY, ordinary_applies
    yield "applies", applies
    yield "plans", plans
    yield "rehearsals and imports", rehearsals
    yield "batches", batches
    yield "calendar edits", calendar_edits
    yield "large definitions", large_definitions
    yield "scheduled children", scheduled_children
    yield "many children", many_children
    yield "large children", large_children
    yield "large calendars", large_calendars
    yield "many rules", many_rules
    yield "keywords", keywords
    yield "large triggers", large_triggers
    yield "deliveries", deliveries
    yield "long queues", long_queues
    yield "runner files", runner_files
    yield "large metadata", large_metadata
    yield "many attempts", many_attempts
    yield "long secrets", long_secrets
    yield "deletions", deletions
    yield "every read", lambda: list(_reads(document))
    yield "every body", lambda: list(_full_bodies(document))
    yield "large fires", large_fires  # The last, because its jobs keep firing.


def _operations(document: Mapping[str, Any]) -> Iterator[tuple[str, str, Mapping[str, Any]]]:
    for path, methods in document["paths"].items():
        if path.startswith(API) and not _NOT_PER_NAMESPACE.search(path):
            for method, operation in methods.items():
                yield method.upper(), re.sub(r"\{\w+\}", "a", path.removeprefix(API)), operation


def _reads(document: Mapping[str, Any]) -> Iterator[Request]:
    """Each `GET`, with every size and count at its maximum."""
    for method, path, operation in _operations(document):
        if method == "GET":
            query = "&".join(
                f"{parameter['name']}={parameter['schema']['maximum']:.0f}"
                for parameter in operation.get("parameters", ())
                if parameter["name"] in {"limit", "count", "days"}
                and "maximum" in parameter["schema"]
            )
            query = "q=job" if path == "/search" else query
            yield _request("at most", method, f"{path}?{query}".rstrip("?"))


def _full_bodies(document: Mapping[str, Any]) -> Iterator[Request]:
    """Each route that takes a body, with as many fields as fit into the general limit."""
    body = orjson.dumps({f"f{number:x}": 0 for number in range(MIB // 11)})
    for method, path, operation in _operations(document):
        if "requestBody" in operation:
            yield _request("95,000 unknown fields", method, path, body)
    yield _request("95,000 unknown fields", "POST", "/checks/", body)
