"""The ``tocsin sources`` commands."""

import os


def test_a_source_is_listed_shown_and_deleted_with_its_monitors(shell, server):
    body = {"kind": "celery", "instance": "a", "entries": [{"key": "sun", "problem": "solar"}]}
    headers = {"Tocsin-Namespace": os.environ["TOCSIN_NAMESPACE"]}
    server.client.put("/api/v1/sources/shop", json=body, headers=headers).raise_for_status()
    assert shell.run("sources", "list").splitlines()[1].split()[:3] == ["shop", "celery", "online"]
    assert "sun: solar" in shell.run("sources", "get", "shop")
    assert "shop: sun (enabled)" in shell.run("monitors", "show", "shop.sun")
    assert shell.run("sources", "delete", "shop") == "deleted shop\n"
    assert "shop.sun" not in shell.run("monitors", "list")


def test_sources_in_trouble_are_listed_first(shell, server):
    headers = {"Tocsin-Namespace": os.environ["TOCSIN_NAMESPACE"]}
    for name, fields in (("a", {"retired": True}), ("b", {"entries": [{"key": "x"}]})):
        body = {"kind": "host", "instance": "a", **fields}
        server.client.put(f"/api/v1/sources/{name}", json=body, headers=headers).raise_for_status()
    assert [line[0] for line in shell.run("sources", "list").splitlines()[1:]] == ["b", "a"]


def test_status_1_is_accepted_for_a_watched_line(shell, server):
    headers = {"Tocsin-Namespace": os.environ["TOCSIN_NAMESPACE"]}
    report = {"status": "ended", "run": "1", "guarded": True, "monitor": {"tags": ["source:a"]}}
    server.client.post("/api/v1/monitors/a.pay/reports", json=report, headers=headers)
    [warning] = server.client.get("/api/v1/incidents", headers=headers).json()["items"]
    accepted = shell.run("incidents", "accept", str(warning["number"]))
    assert accepted.startswith("status 1 is normal for 1 monitor;")
    assert "normal here" in shell.run("monitors", "show", "a.pay")
