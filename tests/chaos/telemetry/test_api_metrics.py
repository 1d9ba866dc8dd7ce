"""Request metrics and the metrics port of a real node."""

import socket

import httpx
import pytest

from tests.chaos.telemetry.metrics import total
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.process import free_port, wait_until

JOB = {"schedule": {"every": "24h"}, "target": {"log": "x"}}
REQUESTS = "tocsin_http_requests_total"


def get_without_key(port, path="/metrics"):
    return httpx.get(f"http://127.0.0.1:{port}{path}", trust_env=False, verify=False)


@pytest.mark.smoke
def test_requests_are_counted_by_route_on_every_endpoint(node):
    port = free_port()
    server = node(env={"TOCSIN_METRICS_PORT": str(port), "TOCSIN_COMPAT": "scheduled-db"}).start()
    server.create([JOB] * 3)
    server.post("/jobs", {}, expect=422)
    for text in ("created", "updated"):
        server.client.put("/api/v1/jobs/private", json=JOB | {"description": text})
    expected = [
        ("HEAD", "/api/v1/jobs/private", "/api/v1/jobs/{ref}", 200),
        ("DELETE", "/api/v1/jobs/private", "/api/v1/jobs/{ref}", 204),
        ("DELETE", "/api/v1/jobs/private", "/api/v1/jobs/{ref}", 404),
        ("GET", "/api/v1/jobs", "/api/v1/jobs", 200),
        ("GET", "/ping/private/private", "/ping/{id}", 404),
        ("GET", "/compat/scheduled-db/jobs/private", "/compat/scheduled-db/jobs/{job_id}", 404),
        ("GET", "/api/private", "unmatched", 404),
    ]
    for method, path, _, status in expected:
        assert server.client.request(method, path).status_code == status
    server.client.request("PURGE", "/api/v1/jobs")
    paths = "/metrics", "/compat/scheduled-db/metrics"
    assert [get_without_key(server.port, path).status_code for path in paths] == [401, 401]
    assert get_without_key(port, "/api/v1/jobs").status_code == 404

    for scrape in (get_without_key(port), *map(server.client.get, paths)):
        for method, _, route, status in expected:
            assert total(scrape, REQUESTS, method=method, route=route, status=str(status)) == 1
        assert total(scrape, REQUESTS, status="401") == 2
        assert total(scrape, REQUESTS, method="_OTHER") == 1
        assert total(scrape, "tocsin_http_request_duration_seconds_count", method="PUT") == 2
        assert total(scrape, "tocsin_http_request_duration_seconds_sum", method="PUT") > 0
        assert total(scrape, "tocsin_jobs_created_total") == 4
        assert total(scrape, "tocsin_jobs_deleted_total") == 1
        assert total(scrape, "tocsin_jobs") == 3
        assert "private" not in scrape.text
    assert server.terminate() == 0


@pytest.mark.exhaustive
def test_processes_share_the_metrics_port(node):
    port = free_port()
    server = node(
        env=LONG_LEASES, options=["--processes", "2", "--metrics-port", str(port)]
    ).start()
    wait_until(lambda: total(get_without_key(port), "tocsin_build_info") == 2, "both", poll=0.2)
    assert server.terminate() == 0


def test_a_taken_metrics_port_names_its_option(node):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        ended = node(options=["--metrics-port", str(taken.getsockname()[1])]).run_to_end()
    assert ended.code == 1
    assert "--metrics-port" in ended.output
