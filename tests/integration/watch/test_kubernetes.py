"""``tocsin watch kubernetes`` between a real control plane and a real node, with a webhook."""

import signal
from base64 import b64decode

import pytest

from tests.integration.watch.scene import begin
from tests.project.deploy.helm import CHART, helm
from tests.support.processes.process import wait_until
from tests.support.processes.proxy import Proxy
from tests.support.watch.cron_jobs import LEAP_DAY, watching

pytestmark = pytest.mark.needs("kubernetes", "etcd")
exhaustive = pytest.mark.exhaustive


def test_a_failed_job_alerts_once_with_its_cause(scene):
    scene.watch()
    pod = begin(scene, "backup", settings={"tags": "team:data, nightly", "grace": "7m"})
    scene.cluster.start(pod)
    scene.wait_report("backup", "started")
    scene.cluster.finish(pod, 137, "OOMKilled")
    cause = "container main exited with status 137 (OOMKilled); BackoffLimitExceeded"
    scene.assert_one_alert("backup", "failed", cause)
    monitor = scene.monitor("backup")
    assert set(monitor["tags"]) == {"source:kubernetes", "team:data", "nightly"}
    assert (monitor["grace"], monitor["schedule"]["cron"]) == ("7m", LEAP_DAY)


@exhaustive
def test_a_killed_pod_alerts_once_even_if_its_job_vanishes_and_the_watcher_restarts(scene):
    watcher = scene.watch()
    pod = begin(scene, "backup", job={"ttlSecondsAfterFinished": 0})
    scene.cluster.start(pod)
    scene.wait_report("backup", "started")
    scene.cluster.call("DELETE", f"{scene.cluster.core}/pods/{pod}")
    scene.assert_one_alert("backup", "failed", "its pod was deleted")
    watcher.kill()
    scene.watch()
    scene.wait_source(lambda source: len(source["instances"]) == 2, "the new watcher")
    scene.assert_one_alert("backup", "failed", "its pod was deleted")


@exhaustive
def test_a_failure_during_an_outage_of_the_watcher_counts_once_and_a_manual_job_recovers(scene):
    watcher = scene.watch()
    pod = begin(scene, "backup", settings={"failures": "1"})
    watcher.kill()
    scene.cluster.finish(pod, 3, "Error")
    watcher = scene.watch()
    scene.assert_one_alert("backup", "failed", "exited with status 3")
    watcher.kill()
    scene.watch()
    scene.cluster.create("marker")
    scene.wait("marker", "new")
    scene.assert_one_alert("backup", "failed", "exited with status 3")
    assert scene.node.get("/incidents")["items"][0]["subjects"][0]["count"] == 1

    scene.cluster.finish(scene.cluster.run_manually("backup", "again"))
    scene.wait("backup", "up")


@exhaustive
def test_a_pod_that_cannot_start_alerts_once_with_its_reason(scene):
    scene.watch()
    scene.cluster.create(
        "backup", "@every 6s", settings={"grace": "8s"}, concurrencyPolicy="Forbid"
    )
    waiting = {"reason": "ImagePullBackOff", "message": "no such image"}
    scene.cluster.set_state(scene.cluster.pod("backup"), "Pending", waiting=waiting)
    scene.assert_one_alert("backup", "never_reported", "ImagePullBackOff: no such image")


@exhaustive
def test_a_pod_that_no_node_takes_alerts_once_with_its_reason(scene):
    scene.watch()
    scene.cluster.create(
        "backup", "@every 6s", settings={"grace": "8s"}, concurrencyPolicy="Forbid"
    )
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    path = f"{scene.cluster.core}/pods/{scene.cluster.pod('backup')}/status"
    scene.cluster.call("PATCH", path, {"status": {"conditions": [condition]}})
    scene.assert_one_alert("backup", "never_reported", "Unschedulable")


@exhaustive
def test_a_refused_pod_alerts_once_with_its_reason(scene):
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    scene.cluster.call("PATCH", scene.cluster.core, {"metadata": {"labels": labels}})
    scene.watch()
    scene.cluster.create("backup", "@every 6s", settings={"grace": "8s"})
    scene.assert_one_alert("backup", "never_reported", "violates PodSecurity")


@exhaustive
def test_a_cron_job_that_never_ran_alerts_once(scene):
    scene.watch()
    scene.cluster.create("backup", "@every 6s", settings={"grace": "4s"}, startingDeadlineSeconds=0)
    scene.assert_one_alert("backup", "never_reported", "")


@exhaustive
def test_a_retry_that_succeeds_and_a_suspended_cron_job_do_not_alert(scene):
    scene.watch()
    scene.cluster.create("suspended", "@every 2s", settings={"grace": "1s"}, suspend=True)
    scene.cluster.create("ignored", "@every 2s", settings={"grace": "1s", "ignore": "true"})
    scene.cluster.finish(begin(scene, "backup", job={"backoffLimit": 1}), 1, "Error")
    scene.cluster.finish(scene.cluster.pod("backup"))
    scene.wait_report("backup", "succeeded")
    assert "failed" not in scene.statuses("backup")
    assert scene.monitor("suspended")["health"] == "paused"
    assert scene.monitor("ignored") == {}
    scene.assert_no_alert()


@exhaustive
def test_a_rolling_deploy_and_its_rollback_do_not_alert(scene):
    old = scene.watch()
    pod = begin(scene, "backup")
    scene.cluster.start(pod)
    scene.wait_report("backup", "started")

    def wait_zone(zone):
        wait_until(lambda: scene.monitor("backup")["schedule"]["timezone"] == zone, zone, poll=0.2)

    new = scene.watch("--timezone=Asia/Tokyo")
    wait_zone("Asia/Tokyo")
    old.terminate()
    assert old.wait(30) == 0
    scene.cluster.create("added")
    scene.wait("added", "new")
    scene.watch()
    scene.cluster.call("DELETE", f"{scene.cluster.batch}/cronjobs/added")
    wait_zone("UTC")
    scene.wait("added", "paused")
    scene.cluster.finish(pod)
    scene.wait_report("backup", "succeeded")
    new.terminate()
    scene.assert_no_alert()


@exhaustive
@pytest.mark.parametrize("absent", ["watcher", "tocsin"])
def test_a_run_during_a_short_outage_does_not_alert(scene, absent):
    watcher = scene.watch()
    cluster = scene.cluster
    scene.cluster.create("backup", "@every 15s", settings={"grace": "4s"})
    scene.cluster.create("vanishes", "@every 15s", settings={"grace": "4s"})
    scene.wait("backup", "new")
    scene.wait("vanishes", "new")
    (watcher if absent == "watcher" else scene.node).kill()
    pods = {name: cluster.pod(name) for name in ("backup", "vanishes")}
    for name in pods:
        cluster.edit(name, schedule="@every 1h")
    cluster.finish(pods["backup"])
    scene.succeed_and_vanish("vanishes", pods["vanishes"])
    scene.pass_deadline(6)
    scene.watch() if absent == "watcher" else scene.node.start()
    for name in ("backup", "vanishes"):
        scene.wait(name, "up")
        assert scene.statuses(name).count("succeeded") == 1
    scene.assert_no_alert()


@exhaustive
def test_a_partition_from_kubernetes_silences_the_source_and_does_not_alert(scene):
    proxy = Proxy(scene.plane.client.base_url.port)
    scene.stack.callback(proxy.close)
    scene.watch(port=proxy.port)
    pod = begin(scene, "backup", settings={"longest-run": "15s"})
    scene.cluster.start(pod)
    scene.wait_report("backup", "started")
    proxy.hold()
    scene.succeed_and_vanish("backup", pod)
    scene.wait_source(lambda source: source["status"] != "online", "the silence")
    scene.pass_deadline(15)  # of the run, and of the controller's lease
    proxy.reset()
    proxy.release()
    scene.wait_report("backup", "succeeded")
    scene.assert_no_alert()


@exhaustive
@pytest.mark.needs("helm")
def test_the_installed_chart_gives_the_watcher_the_rights_that_it_needs_and_no_more(scene):
    call, cluster, node = scene.cluster.call, scene.cluster, scene.node
    values = {"image": {"repository": "t"}, "existingSecret": "t", "watcher": {"enabled": True}}

    def install():
        options = f"--namespace={cluster.name}", f"--kubeconfig={scene.plane.kubeconfig()}"
        result = helm("upgrade", "--install", "tocsin", str(CHART), *options, values=values)
        assert result.returncode == 0, result.stderr
        secret = call("GET", f"{cluster.core}/secrets/tocsin-watcher")["data"]
        return {name: b64decode(value).decode() for name, value in secret.items()}

    node.env |= (secret := install())
    assert install() == secret, "an upgrade keeps the key"
    node.kill()
    node.start()
    key = secret["TOCSIN_WATCHER_KEY"]
    headers = {"Authorization": f"Bearer {key}"}
    assert node.client.get("/api/v1/jobs", headers=headers).status_code == 403

    bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
    binding = call("GET", f"{bindings}/{cluster.name}:tocsin-watcher")
    call("DELETE", f"{bindings}/{binding['metadata']['name']}")
    token = call("POST", f"{cluster.core}/serviceaccounts/tocsin-watcher/token", {})["status"]
    env = scene.plane.pod_environment(token["token"])
    scene.stack.enter_context(watching(node, key, "--interval=1s", env=env))
    wait_until(lambda: node.get("/sources")["items"], "the source")
    scene.wait_source(
        lambda source: 'resource "cronjobs"' in (source["error"] or ""), "the refusal"
    )

    call("POST", bindings, binding | {"metadata": {"name": binding["metadata"]["name"]}})
    cluster.finish(begin(scene, "backup"), 2, "Error")
    scene.assert_one_alert("backup", "failed", "exited with status 2")
    assert scene.monitor("backup")["parent"] == "kubernetes.controller-manager"


@exhaustive
def test_jobs_that_come_and_go_while_the_watcher_is_away_count_with_their_results(scene):
    cluster, watcher = scene.cluster, scene.watch()
    for name in ("works", "fails"):
        cluster.create(name, job={"ttlSecondsAfterFinished": 0})
        scene.wait(name, "new")
    watcher.kill()
    for name, code in (("works", 0), ("fails", 1)):
        cluster.make_due(name)
        cluster.finish(cluster.pod(name), code)
    wait_until(lambda: not cluster.call("GET", f"{cluster.batch}/jobs")["items"], "no Job is left")
    # Whether Kubernetes records it before the Job is deleted is a race.
    status = {"status": {"lastSuccessfulTime": None}}
    cluster.call("PATCH", f"{cluster.batch}/cronjobs/works/status", status)
    scene.watch()
    scene.wait("works", "up")
    scene.assert_one_alert("fails", "failed", "BackoffLimitExceeded")
    assert (scene.statuses("works"), scene.statuses("fails")) == (["succeeded"], ["failed"])


@exhaustive
def test_a_manual_job_does_not_move_the_due_time(scene):
    scene.watch()
    scene.cluster.create("backup", "@every 1h")
    scene.wait("backup", "new")
    due = scene.monitor("backup")["due_at"]
    scene.cluster.finish(scene.cluster.run_manually("backup", "backup-1"))
    scene.wait("backup", "up")
    assert scene.monitor("backup")["due_at"] == due


@exhaustive
def test_a_hung_controller_manager_opens_one_incident_with_the_cause(scene):
    scene.watch()
    scene.cluster.create("marker")
    wait_until(lambda: scene.monitor("marker").get("parent"), "the controller's lease", poll=0.2)
    scene.plane.controller.send_signal(signal.SIGSTOP)
    try:
        for name in ("first", "second"):
            scene.cluster.create(name, "@every 5s", settings={"grace": "25s"})
        scene.assert_one_alert("controller-manager", "failed", "has stopped or hangs")

        def count_subjects():
            return [each["subject_count"] for each in scene.node.get("/incidents")["items"]]

        wait_until(lambda: sum(count_subjects()) == 3, "both misses", poll=0.2)
        assert count_subjects() == [3]
    finally:
        scene.plane.controller.kill()
        scene.plane.start_controller()
    path = "/monitors/kubernetes.controller-manager"
    wait_until(lambda: scene.node.get(path)["health"] == "up", "its recovery", poll=0.2)
