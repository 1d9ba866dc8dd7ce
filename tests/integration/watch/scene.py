"""A real control plane, a watcher and a real node with a webhook."""

import json
from itertools import count

from tests.support.delivery.listener import listening
from tests.support.processes.process import Tocsin, free_port, now_ms, wait_until
from tests.support.watch.cron_jobs import Namespace, watching

NUMBERS = count()


class Scene:
    """A namespace of the cluster, and a node of its own that monitors it."""

    def __init__(self, plane, home, stack):
        self.plane, self.stack = plane, stack
        self.cluster = Namespace(plane, f"team{next(NUMBERS)}")
        self.hook = stack.enter_context(listening())
        self.node = Tocsin(home, options=("--port", str(free_port())))
        stack.callback(self.node.close)
        stack.callback(self.cluster.call, "DELETE", f"{self.cluster.batch}/cronjobs")
        self.node.start()
        channel = {"name": "hook", "kind": "webhook", "settings": {"url": self.hook.url()}}
        self.node.post("/channels", channel | {"default": True})
        self.key = self.node.post(
            "/keys", {"name": "watcher", "role": "operator", "actions": ["ping"]}
        )["key"]

    def watch(self, *options, port=None, config=None):
        config = config or self.plane.kubeconfig(port=port)
        scope = f"--kubeconfig={config}", f"--kube-namespace={self.cluster.name}"
        started = watching(self.node, self.key, "--interval=1s", *scope, *options)
        return self.stack.enter_context(started)

    def monitor(self, name):
        response = self.node.client.get(f"/api/v1/monitors/kubernetes.{self.cluster.name}.{name}")
        return response.json() if response.is_success else {}

    def wait(self, name, health):
        wait_until(lambda: self.monitor(name).get("health") == health, f"{name} {health}", poll=0.2)

    def statuses(self, name):
        reports = self.node.get(f"/monitors/{self.monitor(name)['name']}/reports")["items"]
        return [report["status"] for report in reports]

    def wait_report(self, name, status):
        wait_until(lambda: status in self.statuses(name), f"{name} {status}", poll=0.2)

    def wait_source(self, check, what):
        wait_until(lambda: check(self.node.get("/sources/kubernetes")), what, poll=0.2)

    def messages(self):
        return [json.loads(seen.body) for seen in self.hook.seen]

    def alerts(self):
        """The subjects of all messages, by the last part of their names."""
        return {
            subject["name"].rpartition(".")[2]: subject
            for message in self.messages()
            for subject in message["data"]["incident"]["subjects"]
        }

    def wait_alert(self, name):
        return wait_until(lambda: self.alerts().get(name), f"an alert for {name}", poll=0.2)

    def assert_one_alert(self, name, trouble, cause):
        subject = self.wait_alert(name)
        assert subject["trouble"] == trouble
        assert cause in (subject["error"] or "")
        assert list(self.alerts()) == [name]
        assert [message["type"] for message in self.messages()] == ["incident.opened"]
        assert len(self.node.get("/incidents")["items"]) == 1

    def assert_no_alert(self):
        """A later miss proves that deadlines apply again, and that messages are delivered."""
        self.cluster.create("sentinel", "@every 2s", settings={"grace": "1s"})
        self.assert_one_alert("sentinel", "never_reported", "")

    def succeed_and_vanish(self, name, pod):
        """End a run, and delete its Job as soon as the CronJob has recorded the success."""
        cluster = self.cluster
        cluster.finish(pod)
        path = f"{cluster.batch}/cronjobs/{name}"
        wait_until(lambda: "lastSuccessfulTime" in cluster.call("GET", path)["status"], "a success")
        job = f"{cluster.batch}/jobs/{pod.rpartition('-')[0]}"
        cluster.call("DELETE", job, propagationPolicy="Background")

    def pass_deadline(self, seconds):
        deadline = now_ms() + seconds * 1_000
        wait_until(lambda: now_ms() > deadline, "the deadline", poll=0.2)


def begin(scene, name, **options):
    """Create a CronJob, wait for its monitor, and return the pod of a run."""
    scene.cluster.create(name, **options)
    scene.wait(name, "new")
    scene.cluster.make_due(name)
    return scene.cluster.pod(name)
