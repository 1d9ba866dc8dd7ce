"""Plan and apply files of resources, including random ones."""

import random
import uuid

from tests.api.harness import serving
from tests.support.scale import scaled
from tocsin.domain.resources.kinds import KINDS, SECTIONS, plural
from tocsin.services.alerts.rules_and_silences import RuleEffect
from tocsin.store.port import StorageLimits

API = "/api/v1"
PING_IDS = [str(uuid.UUID(int=number, version=4)) for number in (1, 2)]
ORIGINS = ["https://a.example.com", "https://b.example.com"]
YEARLY = {"cron": "0 0 1 1 *"}
WEBHOOK = {"kind": "webhook", "settings": {"url": "https://alerts.example.com/"}}
SLACK = {"kind": "slack", "settings": {"token": "xoxb-1-2-abc", "channel": "C0123456789"}}
PAGER = {"kind": "pagerduty", "settings": {"routing_key": "a" * 32}}
OAUTH = {
    "type": "oauth2",
    "token_url": "https://login.example.com/token",
    "client_id": "tocsin",
    "client_secret": "{{ secret.CLIENT }}",
}


def job(name, origin=None, **fields):
    target = {"url": origin, "credential": "api"} if origin else {"log": "x"}
    return {"name": name, "schedule": YEARLY, "target": target, **fields}


async def send(client, route, *, status=200, owner=None, prune=False, options=(), **resources):
    body = {"resources": resources, "owner": owner, "prune": prune, **dict(options)}
    response = await client.post(f"{API}/{route}", json=body)
    assert response.status_code == status, response.text
    return response.json()


def errors(plan):
    return {
        f"{step['kind']}/{step['name']}": step["error"]["detail"]
        for step in plan["steps"]
        if "error" in step
    }


async def state(api):
    """Read every resource through its own route, without what rules say of other resources."""
    derived = {
        ("channel", "unselected"),
        ("secret", "also_used_by"),
        *(("rule", name) for name in ("error", *RuleEffect._fields)),
    }
    return {
        f"{kind}/{item['name']}": {key: item[key] for key in item if (kind, key) not in derived}
        for kind in (*KINDS, "owner")
        for item in (await api.get(f"{API}/{plural(kind)}"))["items"]
    }


def random_file(rng):
    """A file whose names overlap with those of others, and which is often wrong somewhere."""

    def maybe(chance=0.3, **choices):
        return {field: rng.choice(of) for field, of in choices.items() if rng.random() < chance}

    def some(define):
        return [{**define(), "name": name} for name in rng.sample("abc", rng.randint(0, 3))]

    lists = [[name] for name in "abc"]

    def yearly():
        return YEARLY | maybe(0.2, calendar="ab")

    def any_job():
        call = {"url": rng.choice(ORIGINS)} | maybe(credential="ab")
        return (
            {"schedule": rng.choice([yearly(), {"every": "30d"}])}
            | {"target": rng.choice([call, {"log": "x" * rng.choice([1, 900])}])}
            | maybe(0.2, pool="ab", notify_output=lists, status=["paused"], tags=lists)
        )

    definitions = {
        "secrets": lambda: {"source": "file:/not/allowed"},
        "calendars": lambda: maybe(0.5, closed=[["2027-01-01"], ["2028-01-01"]]),
        "channels": lambda: rng.choice([WEBHOOK, SLACK, PAGER]) | maybe(default=[True, False]),
        "rules": lambda: maybe(channels=lists, failures=[2, 3]),
        "silences": lambda: {"recurring": yearly(), "duration": rng.choice(["1h", "2h"])},
        "boards": lambda: {"channel": rng.choice("abc")},
        "digests": lambda: {"channel": rng.choice("abc")} | maybe(every=["month"]),
        "credentials": lambda: OAUTH | {"origins": rng.sample(ORIGINS, rng.randint(1, 2))},
        "pools": lambda: {"concurrency": rng.randint(1, 2)},
        "monitors": lambda: maybe(ping_id=PING_IDS, channels=lists, parent="z", status=["paused"]),
        "jobs": any_job,
    }
    rare = {"secrets": 0.05, "boards": 0.2, "digests": 0.3}
    return {
        section: some(definitions[section])
        for section in SECTIONS
        if rng.random() < rare.get(section, 0.8)
    }


def calendar_of(item):
    return value_at(item, "schedule.calendar") or value_at(item, "recurring.calendar")


def value_at(item, path):
    for part in path.split("."):
        item = (item or {}).get(part)
    return item


async def apply_random_files(store, seed):
    rng, clean = random.Random(seed), 0
    async with serving(store, limits=StorageLimits(max_jobs=2, max_bytes=2_200)) as api:
        await api.ask("PUT", f"{API}/secrets/CLIENT", status=201, json={"value": "hunter2"})
        before = await state(api)
        for _ in range(scaled(12)):
            owner = rng.choice([None, "red", "red", "blue"])
            take_over = {"take_over": owner is not None and rng.random() < 0.6}
            request = {"owner": owner, "prune": bool(owner), "options": take_over}
            file = random_file(rng)
            plan = await send(api.client, "plan", **request, **file)
            if rng.random() < 0.6:  # A user who removes what is refused.
                for step in filter(lambda step: "error" in step, plan["steps"]):
                    section = plural(step["kind"])
                    file[section] = [x for x in file.get(section, ()) if x["name"] != step["name"]]
                plan = await send(api.client, "plan", **request, **file)
            assert await state(api) == before
            done = await send(api.client, "apply", **request, **file)
            after = await state(api)
            refused = errors(plan)
            clean += not refused
            expected = set()
            for step, result in zip(plan["steps"], done["steps"], strict=True):
                key = f"{step['kind']}/{step['name']}"
                assert {name: value for name, value in result.items() if name != "result"} == step
                if step["action"] in {"create", "update", "delete"}:
                    assert (key in before) == (step["action"] != "create")
                    assert (key in after) == (step["action"] != "delete")
                    fields = step.get("differences", ())
                    if [one["field"] for one in fields] != ["(owner)"]:
                        expected.add(key)
                    for one in fields:
                        if one["field"] != "(owner)" and not {"*", "…"} & set(str(one)):
                            assert value_at(before[key], one["field"]) == one["before"]
                            assert value_at(after[key], one["field"]) == one["after"]
            changed = {key for key in before | after if before.get(key) != after.get(key)}
            # An edit of a calendar moves the next runs of its users.
            users = {
                key for key in changed if f"calendar/{calendar_of(after.get(key))}" in expected
            }
            assert {key for key in changed if not key.startswith("owner/")} == expected | users
            assert plan["changes"] or not changed
            if not refused:
                again = await send(api.client, "plan", **request, **file)
                assert not again["changes"], again
            before = after
    assert clean
