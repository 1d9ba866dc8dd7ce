"""A Kubernetes control plane on loopback, whose kubelet the caller plays, and its watcher."""

import json
import subprocess
from contextlib import contextmanager

from tests.support.processes.process import (
    clean_environment,
    die_together,
    now_ms,
    rfc3339,
    tocsin_command,
    wait_until,
)
from tests.support.watch.kubernetes import API_SERVER, api_server, spawning

LEAP_DAY = "0 0 29 2 *"
"""A schedule that does not come due during a test."""


def cron_job(name, schedule=LEAP_DAY, *, settings=None, job=None, pod=None, **spec):
    """A manifest. ``settings`` become annotations, and ``job`` is part of each Job's spec."""
    container = {"name": "main", "image": "registry.invalid/job", "args": ["run", name]}
    pod = {"restartPolicy": "Never", "containers": [container], **(pod or {})}
    annotations = {f"tocsin/{key}": value for key, value in (settings or {}).items()}
    template = {"spec": {"backoffLimit": 0, "template": {"spec": pod}, **(job or {})}}
    return {
        "metadata": {"name": name, "annotations": annotations},
        "spec": {"schedule": schedule, "jobTemplate": template, **spec},
    }


class ControlPlane:
    def __init__(self, folder, spawn, client):
        self.folder, self.client, self._spawn = folder, client, spawn
        self.controller = None

    def kubeconfig(self, *, port=None):
        server = f"https://127.0.0.1:{port or self.client.base_url.port}"
        cluster = {"server": server, "certificate-authority": str(self.folder / "ca.crt")}
        path = self.folder / f"kubeconfig-{port}"
        config = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": "admin"}}],
        }
        path.write_text(json.dumps(config))
        return path

    def pod_environment(self, token):
        """What a kubelet gives a pod. Only the paths of its files differ."""
        folder = self.folder / "pod"
        folder.mkdir(exist_ok=True)
        (folder / "token").write_text(token)
        (folder / "sitecustomize.py").write_text(
            "from kubernetes.config import incluster_config as paths\n"
            f"paths.SERVICE_TOKEN_FILENAME = {str(folder / 'token')!r}\n"
            f"paths.SERVICE_CERT_FILENAME = {str(self.folder / 'ca.crt')!r}\n"
        )
        return {
            "KUBERNETES_SERVICE_HOST": "127.0.0.1",
            "KUBERNETES_SERVICE_PORT": str(self.client.base_url.port),
            "KUBECONFIG": "",
            "HOME": str(folder),
            "PYTHONPATH": str(folder),
        }

    def start_controller(self):
        self.controller = self._spawn(
            API_SERVER.with_name("kube-controller-manager"),
            *(f"--kubeconfig={self.kubeconfig()}", "--secure-port=0"),
            "--controllers=cronjob,job,ttl-after-finished,garbagecollector",
        )

    def call(self, method, path, body=None, **params):
        headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
        response = self.client.request(method, path, json=body, params=params, headers=headers)
        assert response.is_success, response.text
        return response.json()


class Namespace:
    def __init__(self, plane, name):
        self.name, self.call = name, plane.call
        self.core, self.batch = f"/api/v1/namespaces/{name}", f"/apis/batch/v1/namespaces/{name}"
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name}})

    def create(self, *arguments, **options):
        return self.call("POST", f"{self.batch}/cronjobs", cron_job(*arguments, **options))

    def edit(self, name, **spec):
        self.call("PATCH", f"{self.batch}/cronjobs/{name}", {"spec": spec})

    def make_due(self, name):
        """Let the controller find that it has missed a run, which it then starts."""
        status = {"lastScheduleTime": "2020-01-01T00:00:00Z"}
        self.call("PATCH", f"{self.batch}/cronjobs/{name}/status", {"status": status})

    def run_manually(self, name, job):
        """Do what `kubectl create job --from` does, and return the pod."""
        parent = self.call("GET", f"{self.batch}/cronjobs/{name}")
        owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name}
        metadata = {
            "name": job,
            "annotations": {"cronjob.kubernetes.io/instantiate": "manual"},
            "ownerReferences": [owner | {"uid": parent["metadata"]["uid"]}],
        }
        self.call(
            "POST", f"{self.batch}/jobs", parent["spec"]["jobTemplate"] | {"metadata": metadata}
        )
        return self.pod(job)

    def pod(self, name):
        """Wait for a pending pod of a CronJob, and return its name."""

        def find():
            pods = self.call("GET", f"{self.core}/pods", fieldSelector="status.phase=Pending")
            names = (pod["metadata"]["name"] for pod in pods["items"])
            return next((each for each in names if each.startswith(f"{name}-")), None)

        return wait_until(find, f"a pod of {name}", poll=0.2)

    def set_state(self, pod, phase, **state):
        self.set_states(pod, phase, main=state)

    def set_states(self, pod, phase, init=None, **states):
        """Set the state of each container and init container, by name."""
        common = {"image": "job", "imageID": "", "ready": False}
        status = {
            field: [common | {"name": name, "state": state} for name, state in named.items()]
            for field, named in (
                ("initContainerStatuses", init or {}),
                ("containerStatuses", states),
            )
        }
        self.call("PATCH", f"{self.core}/pods/{pod}/status", {"status": status | {"phase": phase}})

    def start(self, pod):
        self.set_state(pod, "Running", running={"startedAt": rfc3339(now_ms())})

    def finish(self, pod, code=0, reason="Completed"):
        now = rfc3339(now_ms())
        ended = {"exitCode": code, "reason": reason, "startedAt": now, "finishedAt": now}
        self.set_state(pod, "Failed" if code else "Succeeded", terminated=ended)


@contextmanager
def control_plane(folder):
    with spawning(folder) as spawn, api_server(folder, spawn) as client:
        yield ControlPlane(folder, spawn, client)


@contextmanager
def watching(node, key, *options, env=None):
    """Run ``tocsin watch kubernetes``. It writes to `watcher.log` in the node's folder."""
    server = f"http://127.0.0.1:{node.port}"
    command = [*tocsin_command(), "watch", "kubernetes", *options]
    own = {"TOCSIN_SERVER": server, "TOCSIN_KEY": key, "NO_PROXY": "127.0.0.1"}
    env = clean_environment(own | (env or {}))
    with (node.home / "watcher.log").open("ab") as log:
        process = subprocess.Popen([*die_together(), *command], env=env, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()
