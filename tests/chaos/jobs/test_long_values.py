"""Placeholders cannot make a call much larger than its definition."""

from tests.support.processes.process import wait_until

PARAMS = {"a": {"default": "\N{ROCKET}" * 1_000}}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def run_once(server, target):
    job = {"schedule": {"on_demand": True}, "params": PARAMS, "retry": {"max_attempts": 1}}
    job_id = server.post("/jobs", job | {"target": target})["id"]
    path = f"/executions/{server.post(f'/jobs/{job_id}/trigger', {}, expect=202)['id']}"
    wait_until(lambda: server.get(path)["finished_at"], "the run has ended")
    return server.get(path)


def test_an_attempt_whose_values_add_up_to_too_much_fails_without_a_call(node, receiver):
    server, url = node().start(), receiver.url("/ok")
    server.client.put(
        "/api/v1/secrets/A", json={"value": "x" * 60_000, "in_body": True}
    ).raise_for_status()
    for target in (
        {"url": url, "body": ["{{ secret.A }}"] * 5},
        {"url": f"{url}?{'{{ param.a }}' * 100}"},
        {"url": url, "headers": FORM, "body_text": "{{ param.a }}" * 100},
        {"log": "{{ param.a }}" * 70},
    ):
        run = run_once(server, target)
        assert run["state"] == "failed"
        assert "add up to more than 262,144 bytes" in run["attempts"][0]["error"]
    assert receiver.count() == 0
    run = run_once(server, {"url": url, "body": ["{{ secret.A }}"] * 4})
    assert (run["state"], receiver.count()) == ("succeeded", 1)
