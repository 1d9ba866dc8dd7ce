"""What a pod says about its run: whether it works, why it waits, and which container failed."""

from msgspec import Struct

from tocsin.cli.watch.kubernetes.objects import Object, describe, find_owner, read_time
from tocsin.domain.instant import Millis, parse_instant


class Log(Struct, frozen=True):
    """Where the output of a failed container is."""

    path: str
    container: str
    is_previous: bool


class Pod(Struct, frozen=True):
    """A pod of a Job, or the event that explains why the Job could not create one."""

    job: str
    """The owner's UID."""
    created_at: Millis
    node: str | None = None
    started_at: Millis | None = None
    is_working: bool = False
    waiting: str | None = None
    """What keeps a container from starting."""
    failure: str | None = None
    log: Log | None = None
    stranded_at: Millis | None = None
    """When the main container failed for good, if others keep the pod from ending."""
    has_restarted: bool = False


def read_pod(resource: Object) -> Pod | None:
    """Read a pod; ``None`` unless a Job owns it."""
    metadata, spec, status = resource["metadata"], resource["spec"], resource.get("status", {})
    if (owner := find_owner(metadata, "Job")) is None:
        return None
    main, phase = _find_main_container(resource), status.get("phase")
    sidecars = {
        container["name"]
        for container in spec.get("initContainers", ())
        if container.get("restartPolicy") == "Always"
    }
    containers = [*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())]
    containers.sort(key=lambda container: container["name"] != main)
    # Kubernetes ignores how a sidecar ends.
    workers = [container for container in containers if container["name"] not in sidecars]
    starts = [
        read_time(state, "startedAt")
        for container in workers
        for state in (_state(container, "running"), _last_end(container))
    ]
    waiting = None if phase == "Failed" else _explain_wait(status, containers, workers)
    failure, log, stranded_at = _explain_disruption(status), None, None
    if failed := _find_failed(workers):
        name, ended = failed["name"], _last_end(failed)
        detail = "" if describe(ended) in {None, "Error"} else f" ({describe(ended)})"
        failure = failure or f"container {name} exited with status {ended['exitCode']}{detail}"
        path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/log"
        log = Log(path, name, is_previous=not _state(failed, "terminated"))
        if (name, phase, spec.get("restartPolicy")) == (main, "Running", "Never"):
            stranded_at = read_time(ended, "finishedAt")
    if "deletionTimestamp" in metadata:
        stranded_at = None
        failure = failure or (None if phase == "Failed" else "its pod was deleted")
    return Pod(
        owner["uid"],
        parse_instant(metadata["creationTimestamp"]),
        node=spec.get("nodeName"),
        started_at=min(filter(None, starts), default=None),
        is_working=phase != "Failed" and not waiting and any(map(_is_active, workers)),
        waiting=waiting,
        failure=failure,
        log=log,
        stranded_at=stranded_at,
        has_restarted=any(container.get("restartCount") for container in workers),
    )


def read_refusal(event: Object) -> Pod:
    """Read a Job's ``FailedCreate`` event as a pod that waits, and is older than any real one."""
    return Pod(event["involvedObject"].get("uid", ""), 0, waiting=describe(event))


def _find_main_container(pod: Object) -> str:
    """Return kubectl's default container. Service meshes may put their proxy first."""
    names: list[str] = [container["name"] for container in pod["spec"]["containers"]]
    chosen = pod["metadata"].get("annotations", {}).get("kubectl.kubernetes.io/default-container")
    return min(names, key=lambda name: (name != chosen, "proxy" in name or "sidecar" in name))


def _find_failed(workers: list[Object]) -> Object | None:
    for container in workers:
        ended = _last_end(container)
        # The kubelet gives this reason to a container that was deleted before it could start.
        if ended.get("exitCode") and ended.get("reason") != "ContainerStatusUnknown":
            return container
    return None


def _explain_wait(status: Object, containers: list[Object], workers: list[Object]) -> str | None:
    for container in containers:
        waiting = _state(container, "waiting")
        is_retried = container in workers and _is_active(container)
        if waiting.get("reason", "PodInitializing") != "PodInitializing" and not is_retried:
            return describe(waiting)
    if status.get("phase") != "Pending" or any(map(_is_active, workers)):
        return None
    return describe(_find_condition(status, "PodScheduled", "False")) or "the pod is pending"


def _explain_disruption(status: Object) -> str | None:
    if status.get("phase") == "Failed" and (reason := describe(status)):
        return reason
    condition = _find_condition(status, "DisruptionTarget", "True")
    return (describe(condition) or "the pod was disrupted") if condition else None


def _find_condition(status: Object, kind: str, value: str) -> Object:
    conditions = status.get("conditions") or ()
    return next(
        (
            condition
            for condition in conditions
            if (condition["type"], condition["status"]) == (kind, value)
        ),
        {},
    )


def _is_active(container: Object) -> bool:
    """Whether a container runs, or is between two attempts."""
    is_retried = _state(container, "waiting").get("reason") == "CrashLoopBackOff"
    return is_retried or bool(_state(container, "running"))


def _state(container: Object, name: str) -> Object:
    return container.get("state", {}).get(name) or {}


def _last_end(container: Object) -> Object:
    return _state(container, "terminated") or container.get("lastState", {}).get("terminated") or {}
