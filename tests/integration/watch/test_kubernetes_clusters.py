"""The watcher in clusters as they are: pods with several containers, old faults, lost access."""

import json
import ssl
import threading
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.integration.watch.scene import begin
from tests.support.processes.process import now_ms, rfc3339, wait_until

pytestmark = [pytest.mark.needs("kubernetes", "etcd"), pytest.mark.exhaustive]

NO_IMAGE = {"waiting": {"reason": "ImagePullBackOff"}}
INITIALIZING = {"waiting": {"reason": "PodInitializing"}}


def container(name, **fields):
    return {"name": name, "image": "registry.invalid/job", **fields}


INIT = {"initContainers": [container("init")]}
SIDECAR = {"initContainers": [container("mesh", restartPolicy="Always")]}
PROXY = {"containers": [container("linkerd-proxy"), container("main")]}


def running():
    return {"running": {"startedAt": rfc3339(now_ms())}}


def exited(code, reason="Error"):
    now = rfc3339(now_ms())
    return {"terminated": {"exitCode": code, "reason": reason, "startedAt": now, "finishedAt": now}}


def test_an_init_container_does_not_hide_a_pod_that_cannot_start(scene):
    scene.watch()
    options = {"settings": {"grace": "8s"}, "concurrencyPolicy": "Forbid", "pod": INIT}
    scene.cluster.create("backup", "@every 6s", **options)
    pod = scene.cluster.pod("backup")
    scene.cluster.set_states(pod, "Pending", {"init": exited(0)}, main=NO_IMAGE)
    scene.assert_one_alert("backup", "never_reported", "ImagePullBackOff")


def test_an_init_container_may_work_for_long_but_the_main_one_must_follow(scene):
    scene.watch()
    pod = begin(scene, "backup", settings={"grace": "2s"}, pod=INIT)
    scene.cluster.set_states(pod, "Pending", {"init": running()}, main=INITIALIZING)
    scene.wait_report("backup", "started")
    scene.pass_deadline(6)
    assert scene.monitor("backup")["health"] == "new"
    scene.cluster.set_states(pod, "Pending", {"init": exited(0)}, main=NO_IMAGE)
    scene.assert_one_alert("backup", "failed", "ImagePullBackOff")


def test_a_proxy_does_not_hide_the_failure_of_the_main_container(scene):
    scene.watch()
    pod = begin(scene, "backup", pod=PROXY)
    scene.cluster.set_states(pod, "Running", main=exited(1), **{"linkerd-proxy": running()})
    scene.assert_one_alert("backup", "failed", "container main exited with status 1")


def serve_logs(scene, node):
    """Play the kubelet of a node, whose logs quote the request."""

    class Kubelet(BaseHTTPRequestHandler):
        def do_GET(self):
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\nlog of " + self.path.encode())

    server = scene.stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Kubelet))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(scene.plane.folder / "server.pem")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    scene.stack.callback(server.shutdown)
    status = {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": server.server_port}},
    }
    scene.plane.call("POST", "/api/v1/nodes", {"metadata": {"name": node}, "status": status})


@pytest.mark.parametrize("lines", [0, 7])
def test_an_alert_has_the_cause_node_and_log_of_the_main_container(scene, lines):
    serve_logs(scene, node := f"node-{lines}")
    scene.watch(*[f"--log-lines={lines}"] * bool(lines))
    pod = begin(scene, "backup", pod=SIDECAR | {"nodeName": node})
    scene.cluster.set_states(pod, "Failed", {"mesh": exited(143)}, main=exited(137, "OOMKilled"))
    scene.assert_one_alert("backup", "failed", "container main exited with status 137 (OOMKilled)")
    alert = scene.alerts()["backup"]
    assert alert["host"] == node
    for text in (f"{pod}/main", "tailLines=7"):
        assert (text in (alert["output"] or "")) == bool(lines)


def test_a_job_past_its_deadline_on_a_dead_node_alerts(scene):
    scene.watch()
    limits = {"job": {"activeDeadlineSeconds": 5}, "startingDeadlineSeconds": 200_000_000}
    scene.cluster.start(begin(scene, "backup", pod={"nodeName": "dead"}, **limits))
    scene.assert_one_alert("backup", "failed", "DeadlineExceeded")
    (job,) = scene.cluster.call("GET", f"{scene.cluster.batch}/jobs")["items"]
    assert [each["type"] for each in job["status"]["conditions"]] == ["FailureTarget"]
    entry = scene.monitor("backup")["entry"]
    assert (entry["max_duration"], "max_wait" in entry) == ("5s", True)


def test_cron_jobs_that_are_already_broken_give_one_alert(scene):
    cluster = scene.cluster
    for name in ("failed", "stuck", "works"):
        cluster.create(name, settings={"grace": "1s"})
        cluster.make_due(name)
    cluster.create("fresh")
    cluster.create("forgotten", startingDeadlineSeconds=10)
    last_run = f"{datetime.now(UTC) - timedelta(days=2000):%Y-%m-%dT%H:%M:%SZ}"
    old = dict.fromkeys(["lastScheduleTime", "lastSuccessfulTime"], last_run)
    cluster.call("PATCH", f"{cluster.batch}/cronjobs/forgotten/status", {"status": old})
    cluster.finish(cluster.pod("failed"), 3, "Error")
    cluster.finish(cluster.pod("works"))
    cluster.set_state(cluster.pod("stuck"), "Pending", **NO_IMAGE)
    scene.pass_deadline(6)
    scene.watch()
    causes = {"failed": "status 3", "stuck": "ImagePullBackOff", "forgotten": "for 2000d"}
    for name, cause in causes.items():
        assert cause in scene.wait_alert(name)["error"]
    assert (scene.alerts().keys(), len(scene.messages())) == (causes.keys(), 1)


@pytest.mark.parametrize("policy", ["Background", "Orphan"])
def test_a_run_gets_its_result_although_its_cron_job_is_created_anew(scene, policy):
    cluster, path = scene.cluster, f"{scene.cluster.batch}/cronjobs"
    scene.watch("--interval=5s")
    cluster.start(pod := begin(scene, "backup"))
    scene.wait_report("backup", "started")
    cluster.call("DELETE", f"{path}/backup", propagationPolicy=policy)
    wait_until(lambda: not cluster.call("GET", path)["items"], "the deletion")
    cluster.create("backup")
    if policy == "Orphan":
        cluster.finish(pod)
        scene.wait("backup", "up")
    else:
        scene.assert_one_alert("backup", "failed", "deleted before it finished")


def test_the_last_cron_job_can_be_deleted_and_others_excluded(scene):
    scene.watch("--exclude=*.scratch-*", "--exclude=other")
    for name in ("scratch-1", "backup"):
        scene.cluster.create(name)
    scene.wait("backup", "new")
    assert scene.monitor("scratch-1") == {}
    scene.cluster.call("DELETE", f"{scene.cluster.batch}/cronjobs")
    scene.wait("backup", "paused")


def test_a_refused_token_is_reported_until_its_file_has_a_new_one(scene, tmp_path):
    token, file = tmp_path / "token", tmp_path / "kubeconfig"
    config = json.loads(scene.plane.kubeconfig().read_text())
    config["users"][0]["user"] = {"tokenFile": str(token)}
    file.write_text(json.dumps(config))
    token.write_text("expired")
    scene.cluster.create("backup")
    scene.watch(config=file)
    wait_until(lambda: scene.node.get("/sources")["items"], "the source", poll=0.2)
    scene.wait_source(lambda source: "401" in (source["error"] or ""), "the error")
    token.write_text("admin")
    scene.wait("backup", "new")
    scene.wait_source(lambda source: source["error"] is None, "the recovery")
