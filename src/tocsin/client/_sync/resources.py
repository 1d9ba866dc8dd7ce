"""API operations on jobs, executions, monitors and pools."""

import socket
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime, timezone
from typing import Any, Literal
from urllib.parse import quote

from typing_extensions import Unpack

from ..definitions import (
    Duration,
    Instant,
    JobArguments,
    MonitorFields,
    changed_schedule,
    given,
    job_of,
    monitor_of,
    plain,
)
from ..errors import NotFound
from ..models import Execution, Job, Monitor, Pool, SavedJobs
from ..period_models import ChainProgress
from .lists import change_list
from .saving import JobWriter
from .transport import Transport


class Jobs:
    """Operations on jobs."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def create(self, name: str, **fields: Unpack[JobArguments]) -> Job:
        """Create a job; raise ``Invalid`` for bad fields, ``Conflict`` if the name is taken."""
        return JobWriter(self._transport).save("POST", "/jobs", fields, name)

    def put(self, name: str, *, refuse_repeat: bool = False, **fields: Unpack[JobArguments]) -> Job:
        """Create a job, or replace the job that has this name; safe to repeat, without a ``delay``.

        With ``refuse_repeat``, raise ``Conflict`` instead if that may have work done twice.
        """
        writer = JobWriter(self._transport, refuse_repeat=refuse_repeat)
        return writer.save("PUT", _path("jobs", name), fields)

    def put_many(
        self, jobs: Mapping[str, JobArguments], *, refuse_repeat: bool = False
    ) -> SavedJobs:
        """Put any number of jobs in batches; ``jobs`` has the arguments of ``put`` by name.

        Returns ``created``, ``updated`` or ``unchanged`` for each name. If the server refuses any
        job, the others are saved, and then ``JobsRefused`` is raised. List parents before children.
        """
        return JobWriter(self._transport, refuse_repeat=refuse_repeat).put_many(jobs)

    def get(self, ref: str) -> Job:
        """Return a job by id or name; raise ``NotFound`` if it does not exist."""
        return Job.of(self._transport.call("GET", _path("jobs", ref)))

    def find(self, ref: str) -> Job | None:
        """Return a job by id or name, or ``None``."""
        try:
            return self.get(ref)
        except NotFound:
            return None

    def list(self, **filters: Any) -> Iterator[Job]:
        """Yield all jobs that match the API query ``filters``, such as ``tag`` or ``status``."""
        for item in self._transport.pages("/jobs", **filters):
            yield Job.of(item)

    def update(
        self, ref: str, *, refuse_repeat: bool = False, **fields: Unpack[JobArguments]
    ) -> Job:
        """Update the given fields of a job; nested objects are merged rather than replaced."""
        writer = JobWriter(self._transport, refuse_repeat=refuse_repeat)
        return writer.save("PATCH", _path("jobs", ref), fields)

    def pause(
        self,
        ref: str,
        until: Instant | None = None,
        *,
        note: str | None = None,
        times: Literal["owed", "skipped", "run"] | None = None,
    ) -> Job:
        """Pause a job until a time, for a duration such as ``"2h"``, or until it is resumed.

        A tracked job's scheduled times in the pause are undone work, unless ``times`` skips them.
        With ``times="run"`` and an end within a day, the stopped work runs afterwards.
        """
        body = given({"until": until, "note": note, "times": times})
        return Job.of(self._transport.call("POST", _path("jobs", ref, "pause"), body=body))

    def resume(self, ref: str) -> Job:
        """Resume a paused job."""
        return Job.of(self._transport.call("POST", _path("jobs", ref, "resume")))

    def skip(self, ref: str, *, note: str | None = None) -> Job:
        """Skip a job's next run; raise ``Conflict`` if it has none."""
        body = given({"note": note})
        return Job.of(self._transport.call("POST", _path("jobs", ref, "skip"), body=body))

    def unskip(self, ref: str) -> Job:
        """Undo the skip of a job's next run."""
        return Job.of(self._transport.call("POST", _path("jobs", ref, "unskip")))

    def stop(self, ref: str, *, force: bool = False, note: str | None = None) -> Sequence[str]:
        """Cancel a job's running and waiting executions, and return their ids.

        The schedule continues. ``force`` ends them without waiting for their target to confirm.
        """
        path, params = _path("jobs", ref, "stop"), {"force": force or None}
        runs = self._transport.call("POST", path, params=params, body=given({"note": note}))
        return [*runs["stopped"], *runs["stopping"]]

    def cancel(self, ref: str, *, note: str | None = None) -> Job:
        """End a job's schedule and its unfinished executions; ``stop`` keeps the schedule."""
        body = given({"note": note})
        return Job.of(self._transport.call("POST", _path("jobs", ref, "cancel"), body=body))

    def delete(self, ref: str) -> None:
        """Delete a job."""
        self._transport.call("DELETE", _path("jobs", ref))

    def pause_many(
        self,
        refs: Iterable[str],
        until: Instant | None = None,
        *,
        note: str | None = None,
        times: Literal["owed", "skipped", "run"] | None = None,
        force: bool = False,
    ) -> SavedJobs:
        """Pause jobs in batches. Without ``force``, paused ones stay as they are.

        Like the other methods for lists, it returns ``changed`` or ``unchanged`` for each name or
        id. If the server refuses any, the others are changed, and then ``JobsRefused`` is raised.
        """
        fields = given({"until": until, "note": note, "times": times, "force": force})
        return change_list(self._transport, "jobs", "pause", refs, fields)

    def resume_many(self, refs: Iterable[str], *, force: bool = False) -> SavedJobs:
        """Resume jobs. One that an import, a file or a rule has paused needs ``force``."""
        return change_list(self._transport, "jobs", "resume", refs, {"force": force})

    def update_many(self, refs: Iterable[str], **fields: Unpack[JobArguments]) -> SavedJobs:
        """Make the same ``update`` to many jobs."""
        return change_list(self._transport, "jobs", "update", refs, {"patch": job_of(fields)})

    def delete_many(self, refs: Iterable[str], *, force: bool = False) -> SavedJobs:
        """Delete jobs. One that has undone work needs ``force``."""
        return change_list(self._transport, "jobs", "delete", refs, {"force": force})

    def trigger(
        self,
        ref: str,
        body: Any = None,
        *,
        params: Mapping[str, Any] | None = None,
        fire_time: Instant | date | None = None,
        runners: Sequence[str] | None = None,
        repeat: bool = False,
        refuse_repeat: bool = False,
    ) -> Execution:
        """Run a job now, optionally with another body, parameters, time, or on some runners.

        Without ``repeat``, raises ``Conflict`` if an at-most-once job would do its work twice.
        """
        options = plain({"params": params, "fire_time": fire_time, "runners": runners})
        return Execution.of(
            self._transport.call(
                "POST",
                _path("jobs", ref, "trigger"),
                params={"repeat": repeat or None, "refuse_repeat": refuse_repeat or None},
                body=given({"body": body, **options}),
                once=True,
            )
        )

    def trigger_chain(
        self,
        ref: str,
        body: Any = None,
        *,
        params: Mapping[str, Any] | None = None,
        fire_time: Instant | date | None = None,
        runners: Sequence[str] | None = None,
        repeat: bool = False,
        refuse_repeat: bool = False,
    ) -> ChainProgress:
        """Run a job and the jobs after it. A scheduled job runs its latest period by default.

        For each job this counts as a ``trigger`` for that time, and raises like one.
        """
        options = plain({"params": params, "fire_time": fire_time, "runners": runners})
        return ChainProgress.of(
            self._transport.call(
                "POST",
                _path("jobs", ref, "chain") + "/trigger",
                params={"repeat": repeat or None, "refuse_repeat": refuse_repeat or None},
                body=given({"body": body, **options}),
                once=True,
            )
        )

    def wait_for_chain(
        self, chain: ChainProgress, *, timeout: float | None = None
    ) -> ChainProgress:
        """Wait until a chain has finished; raises ``TimeoutError`` after ``timeout`` seconds."""
        path, began = _path("jobs", chain.jobs[0].job_id, "chain") + "/progress", time.monotonic()
        query = {name: chain.data[name] for name in ("period", "backfill")}
        while not chain.finished:
            waited = time.monotonic() - began
            if timeout is not None and waited >= timeout:
                raise TimeoutError(f"the chain of {chain.jobs[0].job_name} is still running")
            time.sleep(min(0.05 + waited / 10, 2.0))
            chain = ChainProgress.of(self._transport.get(path, **query))
        return chain

    def create_trigger_url(self, ref: str) -> str:
        """Return a new secret URL that triggers a job. An earlier one stops working."""
        return str((self._transport.call("POST", _path("jobs", ref, "hook")))["url"])

    def revoke_trigger_url(self, ref: str) -> None:
        """Revoke a job's trigger URL, if it has one."""
        self._transport.call("DELETE", _path("jobs", ref, "hook"))


class Executions:
    """Operations on executions."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def get(self, execution_id: str) -> Execution:
        """Return an execution with its attempts; raise ``NotFound`` if it does not exist."""
        return Execution.of(self._transport.call("GET", _path("executions", execution_id)))

    def wait(self, execution_id: str, *, timeout: float | None = None) -> Execution:
        """Wait for an execution to end; raises ``TimeoutError`` after ``timeout`` seconds."""
        began = time.monotonic()
        while not (found := self.get(execution_id)).ended:
            waited = time.monotonic() - began
            if timeout is not None and waited >= timeout:
                raise TimeoutError(f"the execution {execution_id} is still {found.state}")
            time.sleep(min(0.05 + waited / 10, 2.0))
        return found

    def list(self, job: str | None = None, **filters: Any) -> Iterator[Execution]:
        """Yield executions newest first, matching API query ``filters`` such as ``state``."""
        for item in self._transport.pages("/executions", job=job, **filters):
            yield Execution.of(item)

    def output(self, execution_id: str) -> str:
        """Return an execution's output so far; a note marks each part that was not stored."""
        path, text = _path("executions", execution_id, "output"), ""
        page = {"more": True, "next_offset": 0}
        while page["more"]:
            page = found = self._transport.get(path, offset=page["next_offset"])
            for item in found["items"]:
                if item["omitted"]:
                    text += f"\n… {item['omitted']:,} bytes omitted …\n"
                text += item["text"]
        return text

    def cancel(
        self, execution_id: str, *, force: bool = False, note: str | None = None
    ) -> Execution:
        """Cancel an execution; ``force`` ends it without waiting for its target to confirm."""
        path, params = _path("executions", execution_id, "cancel"), {"force": force or None}
        body = given({"note": note})
        return Execution.of(self._transport.call("POST", path, params=params, body=body))

    def retry(
        self,
        execution_id: str,
        *,
        repeat: bool = False,
        refuse_repeat: bool = False,
        runners: Sequence[str] | None = None,
    ) -> Execution:
        """Run a finished execution again, optionally on other runners; return the new one."""
        path = _path("executions", execution_id, "retry")
        query = {"repeat": repeat or None, "refuse_repeat": refuse_repeat or None}
        body = None if runners is None else plain({"runners": runners})
        return Execution.of(self._transport.call("POST", path, params=query, body=body, once=True))


class Monitors:
    """Operations on monitors."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def create(self, name: str, **fields: Unpack[MonitorFields]) -> Monitor:
        """Create a monitor; raise ``Invalid`` for bad fields, ``Conflict`` for a taken name."""
        definition = {"name": name, **monitor_of(fields)}
        return Monitor.of(self._transport.call("POST", "/monitors", body=definition))

    def update(self, ref: str, **fields: Unpack[MonitorFields]) -> Monitor:
        """Update the given fields of a monitor."""
        change = monitor_of(fields)
        if part := change.get("schedule"):
            change["schedule"] = changed_schedule((self.get(ref)).data["schedule"], part)
        return Monitor.of(self._transport.call("PATCH", _path("monitors", ref), body=change))

    def put(self, name: str, **fields: Unpack[MonitorFields]) -> Monitor:
        """Create a monitor, or replace the definition of the one with this name."""
        path = _path("monitors", name)
        return Monitor.of(
            self._transport.call("PUT", path, body={"name": name, **monitor_of(fields)})
        )

    def get(self, ref: str) -> Monitor:
        """Return a monitor by id or name; raise ``NotFound`` if it does not exist."""
        return Monitor.of(self._transport.call("GET", _path("monitors", ref)))

    def list(self, **filters: Any) -> Iterator[Monitor]:
        """Yield all monitors that match the API query ``filters``, such as ``health``."""
        for item in self._transport.pages("/monitors", **filters):
            yield Monitor.of(item)

    def report(
        self,
        name: str,
        status: str,
        *,
        run: str | None = None,
        at: Instant | None = None,
        took: Duration | None = None,
        exit_status: int | None = None,
        error: str | None = None,
        message: str | None = None,
        monitor: Mapping[str, Any] | None = None,
        will_retry: bool = False,
        skip_reason: str | None = None,
    ) -> Monitor:
        """Send a report, such as ``started``, ``succeeded``, ``failed`` or ``skipped``.

        A ``monitor`` definition creates the monitor if it is missing. With ``will_retry``, a
        failure is only logged, and its run goes on. A skip's reason is ``nothing_to_do``,
        ``locked`` or ``inferred``.
        """
        body = given(
            {
                "status": status,
                "run": run,
                "at": at,
                "duration": took,
                "exit_status": exit_status,
                "error": error,
                "message": message,
                "monitor": monitor,
                "will_retry": will_retry or None,
                "skip_reason": skip_reason,
            }
        )
        return self._send_report(name, body)

    def _send_report(self, name: str, body: Mapping[str, Any]) -> Monitor:
        path = _path("monitors", name, "reports")
        headers = {
            "Tocsin-Host": quote(socket.gethostname(), errors="replace"),
            "Tocsin-Sent-At": datetime.now(timezone.utc).isoformat(timespec="milliseconds"),
        }
        # The server recognizes a repeated report by its run id, so it is safe to retry.
        return Monitor.of(
            self._transport.call(
                "POST", path, body=body, headers=headers, once=bool(body.get("run"))
            )
        )

    def pause(self, ref: str, until: Instant | None = None, *, note: str | None = None) -> Monitor:
        """Pause a monitor, optionally until a given time."""
        body = given({"until": until, "note": note})
        return Monitor.of(self._transport.call("POST", _path("monitors", ref, "pause"), body=body))

    def resume(self, ref: str) -> Monitor:
        """Resume a monitor."""
        return Monitor.of(self._transport.call("POST", _path("monitors", ref, "resume")))

    def cancel(self, ref: str, run: str | None = None, *, note: str | None = None) -> Monitor:
        """Stop expecting an end report for one or all of a monitor's runs in progress.

        Raises ``Conflict`` if there is no such run.
        """
        path, body = _path("monitors", ref, "cancel"), given({"note": note})
        return Monitor.of(self._transport.call("POST", path, params={"run": run}, body=body))

    def delete(self, ref: str) -> None:
        """Delete a monitor with its history."""
        self._transport.call("DELETE", _path("monitors", ref))

    def pause_many(
        self,
        refs: Iterable[str],
        until: Instant | None = None,
        *,
        note: str | None = None,
        force: bool = False,
    ) -> SavedJobs:
        """Pause monitors, as ``jobs.pause_many`` pauses jobs."""
        fields = given({"until": until, "note": note, "force": force})
        return change_list(self._transport, "monitors", "pause", refs, fields)

    def resume_many(self, refs: Iterable[str], *, force: bool = False) -> SavedJobs:
        """Resume monitors. One that an import or a file has paused needs ``force``."""
        return change_list(self._transport, "monitors", "resume", refs, {"force": force})

    def delete_many(self, refs: Iterable[str]) -> SavedJobs:
        """Delete monitors with their history."""
        return change_list(self._transport, "monitors", "delete", refs, {})


class Pools:
    """Operations on pools, which limit concurrency and rate across jobs."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def put(
        self,
        name: str,
        *,
        concurrency: int | None = None,
        rate: str | None = None,
        burst: int | None = None,
        max_wait: Duration | None = None,
        expire_after: Duration | None = None,
        description: str | None = None,
    ) -> Pool:
        """Create or replace a pool. ``rate`` has the form ``10/second``."""
        body = given(
            {
                "concurrency": concurrency,
                "rate": rate,
                "burst": burst,
                "max_wait": max_wait,
                "expire_after": expire_after,
                "description": description,
            }
        )
        return Pool.of(self._transport.call("PUT", _path("pools", name), body=body))

    def get(self, name: str) -> Pool:
        """Return a pool; raise ``NotFound`` if it does not exist."""
        return Pool.of(self._transport.call("GET", _path("pools", name)))

    def list(self) -> Iterator[Pool]:
        """Yield all pools, sorted by name."""
        for item in (self._transport.call("GET", "/pools"))["items"]:
            yield Pool.of(item)

    def pause(self, name: str, *, note: str | None = None) -> Pool:
        """Let no attempt start in a pool until it is resumed; ``put`` does not undo this."""
        body = given({"note": note})
        return Pool.of(self._transport.call("POST", _path("pools", name, "pause"), body=body))

    def resume(self, name: str) -> Pool:
        """End a pool's pause, and a hold by ``Retry-After``."""
        return Pool.of(self._transport.call("POST", _path("pools", name, "resume")))

    def purge(self, name: str, *, note: str | None = None) -> int:
        """Cancel the executions that are waiting for a pool, and return how many."""
        path, body = _path("pools", name, "purge"), given({"note": note})
        return int((self._transport.call("POST", path, body=body))["purged"])

    def delete(self, name: str) -> None:
        """Delete a pool; raise ``Conflict`` while jobs use it."""
        self._transport.call("DELETE", _path("pools", name))


def _path(*parts: str) -> str:
    return "".join(f"/{quote(part, safe='')}" for part in parts)
