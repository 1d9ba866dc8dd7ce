"""Traces of real nodes, as a real collector and the targets receive them."""

import socket
from collections import Counter

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.telemetry.metrics import total
from tests.support.delivery.listener import listening
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.process import KEY, WAIT_TIMEOUT, now_ms, rfc3339, wait_until
from tests.support.processes.replicas import STEADY, Replicas
from tests.support.scale import sampled
from tests.support.telemetry.collector import collecting

PROMPT = {"OTEL_BSP_SCHEDULE_DELAY": "100"}
NEVER = {"at": "2099-01-01T00:00:00Z"}
TRIGGER = "POST /api/v1/jobs/{ref}/trigger"
CALLER = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"


@pytest.fixture(scope="module")
def collector():
    with collecting() as running:
        yield running


@pytest.fixture
def target():
    with listening() as listener:
        yield listener


def trigger(server, job, flags="01"):
    headers = {"traceparent": "-".join(["00", *CALLER, flags])}
    response = server.client.post(f"/api/v1/jobs/{job}/trigger", headers=headers)
    return response.raise_for_status().json()["id"]


def traceparents(spans):
    return [f"00-{span.trace}-{span.id}-01" for span in spans]


@pytest.mark.needs("rotel")
@pytest.mark.parametrize("protocol", sampled(["http/protobuf", "grpc"], "http/protobuf"))
def test_a_failing_job_is_traced_from_request_to_notification(
    node, collector, target, receiver, protocol
):
    env = {"TOCSIN_LOG_LEVEL": "debug", "OTEL_RESOURCE_ATTRIBUTES": "team=billing"}
    server = node(env=collector.env(protocol, protocol) | PROMPT | env).start()
    server.client.put("/api/v1/secrets/token", json={"value": "hunter2-a"}).raise_for_status()
    for name, path in (("good", "/ok/hunter2-b"), ("bad", "/status?code=404&key=hunter2-c")):
        channel = {"kind": "webhook", "default": True, "settings": {"url": receiver.url(path)}}
        server.client.put(f"/api/v1/channels/{name}", json=channel).raise_for_status()
    for path in ("/ping/hunter2-d", "/api/v1/jobs/hunter2-e?key=hunter2-f", "/hunter2-g"):
        server.client.get(path)
    job = {
        "name": "pay",
        "schedule": NEVER,
        "target": {
            "url": target.url("/echo?key=hunter2-h"),
            "headers": {"X-Token": "{{ secret.token }}"},
            "body": "hunter2-i",
        },
        "success": ["204"],
        "retry": {"max_attempts": 2, "initial": "100ms", "on": ["200"]},
    }
    server.post("/jobs", job)
    execution_id = trigger(server, "pay")

    [execution] = collector.wait_for(protocol, "execution", 1)
    assert (execution.trace, execution.parent) == (execution_id.replace("-", ""), "")
    assert execution.failed
    assert execution.attributes.items() >= {("tocsin.job.name", "pay"), ("team", "billing")}
    first, second = attempts = collector.wait_for(protocol, "attempt", 2)
    assert first.id != second.id
    assert [call.headers["traceparent"] for call in target.seen] == traceparents(attempts)
    assert execution.start <= first.start < first.end < second.start < second.end <= execution.end
    for attempt in attempts:
        assert (attempt.parent, attempt.failed) == (execution.id, True)
        assert attempt.attributes["error.type"] == "http_status"
    [request] = collector.wait_for(protocol, TRIGGER, 1)
    assert (request.trace, request.parent) == CALLER
    assert request.attributes["http.response.status_code"] == 202
    assert request.links == [(execution.trace, execution.id)]
    notifications = collector.wait_for(protocol, "notification", 2)[:2]
    bad, good = sorted(notifications, key=lambda span: span.attributes["tocsin.channel"])
    assert (bad.failed, good.failed) == (True, False)

    assert server.terminate() == 0
    assert {(line["event"], line.get("trace_id")) for line in server.events()} >= {
        ("api.request", request.trace),
        ("execution.retrying", execution.trace),
        ("execution.failed", execution.trace),
        ("alert.told", good.trace),
        ("alert.not_told", bad.trace),
        ("stopped", None),
    }
    assert collector.spans(protocol, "GET unmatched")
    assert not collector.spans(protocol, "GET /readyz")
    assert b"hunter2" not in collector.raw()
    assert KEY.encode() not in collector.raw()


@pytest.mark.needs("rotel")
def test_targets_see_the_sampling_decision_and_shutdown_flushes(node, collector, target):
    env = {
        "OTEL_TRACES_SAMPLER": "parentbased_traceidratio",
        "OTEL_TRACES_SAMPLER_ARG": "0.25",
        "OTEL_BSP_SCHEDULE_DELAY": "3600000",
        "TOCSIN_MAX_IN_FLIGHT_PER_LANE": "4",
    }
    server = node(env=collector.env("sampled") | env).start()
    job = {"schedule": {"at": rfc3339(now_ms())}, "target": {"url": target.url()}}
    server.create([job] * 198 + [job | {"name": "manual", "schedule": NEVER}])
    for flags in ("00", "01"):
        trigger(server, "manual", flags)
    wait_until(lambda: len(target.seen) == 200, "all calls")
    assert server.terminate() == 0
    sent = [call.headers["traceparent"] for call in target.seen]
    sampled = sorted(header for header in sent if header.endswith("-01"))
    assert 15 < len(sampled) < 90
    assert sorted(traceparents(collector.wait_for("sampled", "attempt", len(sampled)))) == sampled
    assert len(collector.spans("sampled", TRIGGER)) == 1


@pytest.mark.exhaustive
@pytest.mark.needs("rotel")
def test_a_trace_survives_a_crash_and_ends_once_when_cancelled(node, collector, receiver):
    server = node()
    server.env |= collector.env("crash") | PROMPT
    job = {"name": "slow", "schedule": NEVER, "target": {"url": receiver.url("/hang")}}
    server.start().post("/jobs", job)
    execution_id = trigger(server, "slow")
    receiver.wait_for(1)
    server.kill()
    server.env |= {"TOCSIN_LEASE_TTL": "30s"}
    server.start()
    receiver.wait_for(2)
    server.client.post(f"/api/v1/executions/{execution_id}/cancel").raise_for_status()
    assert server.terminate() == 0
    [execution] = collector.wait_for("crash", "execution", 1)
    assert execution.attributes["tocsin.execution.state"] == "cancelled"
    attempts = collector.spans("crash", "attempt")
    assert [(one.parent, one.attributes["error.type"]) for one in attempts] == [
        (execution.id, "lost")
    ]


@pytest.mark.needs("rotel")
@pytest.mark.parametrize(
    "store",
    [
        "postgres",
        pytest.param("replicated", marks=[*ON_REPLICAS, pytest.mark.exhaustive]),
    ],
)
def test_a_cluster_reports_each_change_once(store, request, tmp_path, collector, target):
    env = collector.env(store) | PROMPT | LONG_LEASES
    if store == "postgres":
        check_cluster(request.getfixturevalue("cluster")(env=env).start(2), collector, target)
    else:
        with Replicas(tmp_path, env=STEADY | env) as replicas:
            check_cluster(replicas.start().nodes, collector, target)


def check_cluster(nodes, collector, target):
    service, count = nodes[0].env["OTEL_SERVICE_NAME"], len(nodes)
    # An open event stream makes the other nodes relay all their events.
    with nodes[0].client.stream("GET", "/api/v1/events") as stream:
        for server in nodes:
            job = {"name": server.name, "schedule": NEVER, "target": {"url": target.url()}}
            server.post("/jobs", job)
            trigger(server, server.name)
        collector.wait_for(service, "execution", count)
        for server in nodes:
            server.client.delete(f"/api/v1/jobs/{server.name}").raise_for_status()
        deletions = (line for line in stream.iter_lines() if line == "event: job.deleted")
        for _ in nodes:
            next(deletions)
    assert len(collector.wait_for(service, "DELETE /api/v1/jobs/{ref}", count)) == count
    assert len(collector.spans(service, "execution")) == count
    sent = Counter(call.headers["traceparent"] for call in target.seen)
    assert Counter(traceparents(collector.spans(service, "attempt"))) == sent
    scrapes = [server.client.get("/metrics") for server in nodes]
    for name in ("tocsin_jobs_created_total", "tocsin_jobs_deleted_total"):
        assert sum(total(scrape, name) for scrape in scrapes) == count
    assert {total(one, "tocsin_http_requests_total", method="DELETE") for one in scrapes} == {1}


def test_a_hanging_collector_blocks_neither_jobs_nor_shutdown(node, receiver):
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        env = {
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{hanging.getsockname()[1]}",
            "OTEL_EXPORTER_OTLP_TIMEOUT": "3600000",
            "OTEL_EXPORTER_OTLP_HEADERS": "Authorization: Bearer hunter2",
            "OTEL_BSP_MAX_QUEUE_SIZE": "8",
            "OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "1",
            "no_proxy": "127.0.0.1",
        }
        server = node(env=env).start()
        server.get("/jobs")
        hanging.settimeout(WAIT_TIMEOUT)
        with hanging.accept()[0]:
            job = {"schedule": {"at": rfc3339(now_ms())}, "target": {"url": receiver.url()}}
            server.create([job] * 50)
            receiver.wait_for(50)
            assert server.terminate() == 0
    assert len(list(server.events("execution.succeeded"))) == 50
    assert "Queue full" in server.log()
    assert "hunter2" not in server.log()
