"""The addresses that a node gives out when it listens on all interfaces, as in a container."""

import socket
from contextlib import closing

import pytest

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import Tocsin, wait_until
from tests.support.scale import sampled
from tocsin.node.listening import find_public_url_problem, replace_wildcard
from tocsin.node.settings import Settings


@pytest.mark.parametrize("host", sampled(["0.0.0.0", "::"], "0.0.0.0"))
def test_links_use_the_host_name_and_the_start_warns(host, tmp_path):
    calls, alerts = [], []
    with (
        answering(lambda request: calls.append(request) or Answer(400)) as target,
        answering(lambda request: alerts.append(request) or Answer(200)) as webhook,
        closing(Tocsin(tmp_path, options=("--host", host))) as node,
    ):
        node.start()
        channel = {"kind": "webhook", "settings": {"url": webhook.url}}
        node.client.put("/api/v1/channels/ops", json=channel).raise_for_status()
        deferred = {"url": target.url, "deferred": {"deadline": "1h"}}
        node.post("/jobs", {"name": "export", "target": deferred})
        node.post("/jobs/export/trigger", expect=202)
        wait_until(lambda: alerts, "the failure is notified")

        base = f"http://{socket.gethostname()}:{node.port}"
        assert calls[0].headers["tocsin-report-url"].startswith(f"{base}/")
        assert f"{base}/ns/default/incidents/1" in str(alerts[0].body)
        assert node.get("/cluster")["nodes"][0]["address"] == base
        [warning] = node.events("public_url.unusable")
        assert "TOCSIN_PUBLIC_URL" in warning["remedy"]
        for wildcard in ("//0.0.0.0", "//[::]"):
            assert wildcard not in f"{calls} {alerts} {node.log()}"


@pytest.mark.parametrize(
    ("host", "public_url", "warns"),
    [
        ("127.0.0.1", "", False),
        ("0.0.0.0", "https://tocsin.example.com", False),
        ("::0", "", True),
        ("0.0.0.0", "http://0.0.0.0:8080", True),
        ("127.0.0.1", "http://[::]:8080", True),
    ],
)
def test_a_missing_or_wildcard_public_url_is_a_problem(host, public_url, warns):
    assert bool(find_public_url_problem(Settings(host=host, public_url=public_url))) == warns


@pytest.mark.parametrize(
    ("public_url", "link"),
    [
        ("http://0.0.0.0:9000", "http://localhost:9000"),
        ("https://[::]/tocsin", "https://localhost/tocsin"),
        ("https://tocsin.example.com", "https://tocsin.example.com"),
        ("", ""),
    ],
)
def test_a_sign_in_link_has_no_wildcard_address(public_url, link):
    assert replace_wildcard(public_url) == link
