"""Run jobs on a real node."""

from tests.support.processes.process import now_ms, rfc3339, wait_until


def put(node, path, body, **options):
    response = node.client.put(f"/api/v1{path}", json=body, **options)
    assert response.is_success, response.text


def definition(target, **fields):
    retry = {"initial": "10ms", "max_attempts": 2}
    return {"schedule": {"at": rfc3339(now_ms())}, "target": target, "retry": retry, **fields}


def finished(node, job):
    def find():
        items = node.get(f"/jobs/{job['id']}/executions")["items"]
        return items and items[0]["state"] in {"succeeded", "failed"} and items[0]

    return wait_until(find, "the execution has ended", poll=0.1)


def run(node, target, **fields):
    return finished(node, node.post("/jobs", definition(target, **fields)))


def error_kinds(execution):
    return [one["error_kind"] for one in execution["attempts"]]
