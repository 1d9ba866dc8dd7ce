"""Check-ins on a real node."""

from contextlib import closing

from tests.support.processes.process import Tocsin


def test_two_applications_have_their_own_monitors_even_without_authentication(tmp_path):
    with closing(Tocsin(tmp_path, env={"TOCSIN_AUTH": "off"})) as node:
        node.start()
        for name in "shop", "blog":
            key = node.post("/keys", {"name": name, "role": "editor", "actions": ["ping"]})["key"]
            assert node.client.get(f"/api/1/cron/cleanup/{key}/?status=ok").status_code == 200
        names = {monitor["name"] for monitor in node.get("/monitors")["items"]}
        assert names == {"shop-cleanup", "blog-cleanup"}
