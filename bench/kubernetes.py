"""The watcher of a large cluster, against a real API server."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.support.processes.process import KEY, cpu_seconds, wait_until
from tests.support.watch.cron_jobs import Namespace, control_plane, watching

from bench.context import Bench
from bench.report import Figure, Figures

COUNT = 5_000


def run(bench: Bench) -> list[Figure]:
    """Measure the watcher. Each CronJob has a Job with a pending pod, which it must keep."""
    count = COUNT // 10 if bench.quick else COUNT
    figures = Figures(f"watcher of {count:,} CronJobs")
    with bench.directory() as folder, control_plane(folder) as plane, bench.node() as node:
        bench.say(f"kubernetes: creating {count:,} CronJobs, Jobs and pods")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(partial(_create, Namespace(plane, "bench")), range(count)))

        def is_adopted() -> bool:
            return any(source["entries"] == count for source in node.get("/sources")["items"])

        began = time.monotonic()
        with watching(node, KEY, f"--kubeconfig={plane.kubeconfig()}") as watcher:
            wait_until(is_adopted, "every CronJob has a monitor", timeout=300, poll=0.25)
            figures.add("from its start to all monitors", "s", time.monotonic() - began)
            figures.add("CPU until then", "s", cpu_seconds(watcher.pid))
            time.sleep(30)  # Meanwhile it reports why each pod waits.
            status = Path(f"/proc/{watcher.pid}/status").read_text()
            peak = int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) * 1_024 / 1e6
            figures.add("peak resident memory", "MB", peak, baseline_name="limit", baseline=150)
    return figures.all()


def _create(namespace: Namespace, number: int) -> None:
    def owned_by(owner: dict) -> dict:
        reference = {key: owner["metadata"][key] for key in ("name", "uid")}
        name = f"{reference['name']}-1"
        return {
            "name": name,
            "labels": {"job-name": name},
            "ownerReferences": [reference | {"apiVersion": "batch/v1", "kind": owner["kind"]}],
        }

    schedule = f"{number % 60} {number % 24} * * *"
    settings = {"grace": "10m", "tags": f"team:{number % 50}"}
    parent = namespace.create(f"report-{number}", schedule, settings=settings)
    spec = parent["spec"]["jobTemplate"]["spec"]
    job = namespace.call(
        "POST", f"{namespace.batch}/jobs", {"metadata": owned_by(parent), "spec": spec}
    )
    pod = {"metadata": owned_by(job), "spec": spec["template"]["spec"]}
    namespace.call("POST", f"{namespace.core}/pods", pod)
