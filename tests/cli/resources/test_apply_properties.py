"""Properties of ``tocsin apply``, on seeded random files and a real server.

The checks read only the HTTP API. Channels point at a local port that refuses connections.
"""

import json
import random
import uuid

import pytest

from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import KEY, Tocsin
from tests.support.scale import seeds
from tocsin.cli.main import run

KINDS = ("channels", "rules", "silences", "boards", "monitors", "jobs")
URL = f"http://127.0.0.1:{REFUSED}"
CONFLICT = 5
RUNTIME_FIELDS = {"id", "version", "created_at", "updated_at", "since", "ping_url"}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    node = Tocsin(tmp_path_factory.mktemp("server")).start()
    yield node
    node.close()


class Namespace:
    def __init__(self, server):
        self.server, self.name = server, f"n{uuid.uuid4().hex}"

    def apply(self, file, *options):
        path = self.server.home / "file.json"
        path.write_text(json.dumps(file))
        address = f"http://127.0.0.1:{self.server.port}"
        identity = ["--server", address, "--key", KEY, "--namespace", self.name]
        return run([*identity, "apply", str(path), "--json", *options])

    def request(self, method, path, body=None):
        headers = {"Tocsin-Namespace": self.name}
        return self.server.client.request(method, f"/api/v1/{path}", json=body, headers=headers)

    def state(self, ignore=RUNTIME_FIELDS):
        return {
            (kind, item["name"]): {key: value for key, value in item.items() if key not in ignore}
            for kind in KINDS
            for item in self.request("GET", kind).json()["items"]
        }


def random_file(rng, owner="shop"):
    """A valid file. Names come from a small set, so that files overlap."""

    def names(least=0):
        return rng.sample("abcd", rng.randint(least, 3))

    def optional(**choices):
        return {key: rng.choice(of) for key, of in choices.items() if of and rng.random() < 0.5}

    crons = [{"cron": "0 0 29 2 *"}, {"cron": "0 5 29 2 *", "timezone": "Asia/Tokyo"}]
    channel_kinds = [
        {"kind": "webhook", "settings": {"url": f"{URL}/{rng.randrange(2)}"}},
        {
            "kind": "slack",
            "settings": {"token": "xoxb-1", "channel": "C0123456789", "api_url": URL},
        },
    ]
    channels = [
        {"name": name}
        | rng.choice(channel_kinds)
        | optional(default=[True, False], enabled=[True, False])
        for name in names(1)
    ]
    routes = [[one["name"]] for one in channels]
    escalations = [{"after": "5m", "channels": route} for route in routes]
    slack = [one["name"] for one in channels if one["kind"] == "slack"]
    monitors = names()
    return {
        "owner": owner,
        "channels": channels,
        "rules": [
            {"name": name} | optional(channels=routes, escalate=escalations, failures=[2, 3])
            for name in names()
        ],
        "silences": [
            {"name": name, "recurring": rng.choice(crons), "duration": "1h"}
            | optional(passes=["critical"], enabled=[False])
            for name in names()
        ],
        "boards": [
            {"name": name, "channel": rng.choice(slack), "enabled": False} | optional(title=["T"])
            for name in names()
            if slack
        ],
        "monitors": [
            {"name": name}
            | optional(schedule=crons, grace=["5m"], channels=routes, parent=monitors[index + 1 :])
            for index, name in enumerate(monitors)
        ],
        "jobs": [
            {"name": name, "schedule": rng.choice(crons)}
            | {"target": rng.choice([{"log": "x"}, {"url": URL} | optional(timeout=["5s"])])}
            | optional(tags=[["x"]], overlap=["skip"], retry=[{"max_attempts": 7}])
            for name in names(1)
        ],
    }


def keys(file):
    return {(kind, item["name"]) for kind in KINDS for item in file.get(kind, ())}


def referenced(state):
    found = set()
    for item in state.values():
        escalation = item.get("escalate") or {"channels": []}
        channels = [item.get("channel"), *(item.get("channels") or ()), *escalation["channels"]]
        found |= {("channels", name) for name in channels} | {("monitors", item.get("parent"))}
    return {key for key in found if key[1] is not None}


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", seeds(3))
def test_the_same_file_gives_the_same_state_after_any_history(server, seed):
    rng, used = random.Random(seed), Namespace(server)
    for _ in range(4):
        file, empty = random_file(rng), Namespace(server)
        if rng.random() < 0.3:
            assert used.apply(random_file(rng)) == 0
        assert used.apply(file, "--prune") == 0
        assert empty.apply(file) == 0
        assert used.state() == empty.state()
        assert used.state().keys() == keys(file)
        assert used.apply(file, "--prune", "--check") == 0
        # Manual edits and deletions are history, too.
        edits = random_file(rng)
        for kind, name in sorted(keys(file) & keys(edits)):
            body = next(item for item in edits[kind] if item["name"] == name)
            body = {key: value for key, value in body.items() if key != "name"}
            used.request("PUT", f"{kind}/{name}", body)
        used.request("DELETE", "/".join(rng.choice(sorted(keys(file)))))


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_owners_change_only_their_own_resources_and_break_no_reference(server, seed):
    rng, namespace = random.Random(seed), Namespace(server)
    owners, before = {}, {}
    for _ in range(8):
        owner, take_over = rng.choice(["red", "blue"]), rng.random() < 0.4
        file = random_file(rng, owner)
        foreign = {key for key in before if owners[key] != owner}
        status = namespace.apply(file, "--prune", *["--take-over"] * take_over)
        # Any rule can select a channel, or hide another rule.
        after = namespace.state(ignore={"unselected", "error"})
        if take_over:
            foreign -= keys(file)
        # Another owner's board needs its channel to stay a Slack channel.
        boards = {before[key]["channel"] for key in foreign if key[0] == "boards"}
        webhooks = {one["name"] for one in file["channels"] if one["kind"] != "slack"}
        needed = {("channels", name) for name in boards & webhooks}
        foreign |= {key for key in needed if owners[key] != owner}
        assert {key: after.get(key) for key in foreign} == {key: before[key] for key in foreign}
        assert referenced(after) <= after.keys()
        if status == 0:
            assert after.keys() - foreign == keys(file)
        else:
            obsolete = before.keys() - foreign - keys(file)
            assert keys(file) & foreign or obsolete & referenced(after) or needed
        owners |= dict.fromkeys(after.keys() - foreign, owner)
        before = after


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_prune_rejects_exactly_the_deletions_that_would_break_a_reference(server, seed):
    file, namespace = random_file(random.Random(seed)), Namespace(server)
    for kind in ("channels", "monitors"):
        for item in file[kind]:
            assert namespace.apply(file) == 0
            in_use = (kind, item["name"]) in referenced(namespace.state())
            smaller = file | {kind: [one for one in file[kind] if one is not item]}
            assert namespace.apply(smaller, "--prune") == (CONFLICT if in_use else 0)
            assert ((kind, item["name"]) in namespace.state()) == in_use
