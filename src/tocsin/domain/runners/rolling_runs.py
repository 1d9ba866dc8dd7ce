"""Rolling runs: with ``at_once``, the hosts of a run on all runners take turns.

- At most ``at_once`` hosts have a turn, in the natural order of their names.
- A host's timeouts and its duration count from its own turn.
- After a failure, a pause, a cancellation or an edit of the target, the running hosts finish and
  no other starts. Those are *not reached*: they still lack the work, so a retry or a repair
  continues with them, and the run does not succeed.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from hashlib import blake2b

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredAttempt, DeferredRun, WorkerResult
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.json_text import json_text
from tocsin.domain.runners.progress import RunnerProgress
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.command import CommandTarget

type Shares = Mapping[str, RunnerProgress]

_STOPS = {Reason.CHANGED: "the job's target was edited", Reason.PAUSED: "the job was paused"}


def sort_naturally(names: Iterable[str]) -> list[str]:
    """Sort the names of runners as people count them, with ``web-2`` before ``web-10``."""
    return sorted(names, key=lambda name: (re.sub(r"\d+", lambda n: n[0].zfill(100), name), name))


def identify_target(target: Target) -> str:
    """Return a value that each edit of a target changes."""
    return _hash(target.to_json())


def identify_work(target: CommandTarget) -> str:
    """Return a value that changes with what a command does on a host, and not with its limits."""
    work = [target.command, target.shell, target.args, sorted(target.env.items()), target.stdin]
    return _hash(work)


def _hash(value: object) -> str:
    return blake2b(json_text(value).encode(), digest_size=8).hexdigest()


def has_same_work(attempt: Attempt, target: Target) -> bool:
    """Whether an attempt ran a target's present command, as far as that is recorded."""
    return not attempt.work_hash or (
        isinstance(target, CommandTarget) and attempt.work_hash == identify_work(target)
    )


def is_rolling_run(run: Execution) -> bool:
    """Whether the hosts of a run have taken turns."""
    return any("turn" in share for attempt in run.attempts for share in attempt.shares.values())


def has_stopped_halfway(run: Execution) -> bool:
    """Whether a rolling run has reached a host, and ended without succeeding on all."""
    is_unsuccessful = not run.live and run.state is not State.SUCCEEDED
    return is_unsuccessful and run.first_started_attempt is not None and is_rolling_run(run)


def line_up(names: Iterable[str], before: Shares, at_once: int, now: Millis) -> Shares:
    """Put the hosts of a run that has not begun in order. One that had its turn keeps its time."""
    lined = {}
    for turn, name in enumerate(sort_naturally(names), 1):
        since = (before[name].turn_at if name in before else 0) or now
        at = since if turn <= at_once else 0
        lined[name] = RunnerProgress(turn=turn, turn_at=at, heartbeat_at=at)
    return lined


def find_stop(run: DeferredRun) -> Reason | None:
    """Return what a person has done, if that keeps a rolling run from starting further hosts."""
    if run.job is None:
        return Reason.DELETED
    reason = run.execution.reason or cancellation_reason(run.execution, run.job)
    if reason is not None and reason is not Reason.CHANGED:  # A new schedule stops no run.
        return reason
    is_edited = run.attempt.target_hash != identify_target(run.job.spec.target)
    return Reason.CHANGED if is_edited else None


def pass_turns(shares: Shares, at_once: int, stop: Reason | None, now: Millis) -> Shares:
    """Give the free turns to the next hosts, or end the shares of all that have not started."""
    waiting = sorted((own.turn, name) for name, own in shares.items() if own.waiting)
    if stop or any(own.has_failed for own in shares.values()):
        unstarted = WorkerResult(started=False)
        return dict(shares) | {
            name: replace(shares[name], not_reached=True, skipped=stop, result=unstarted)
            for _, name in waiting
        }
    free = at_once - sum(own.running for own in shares.values())
    return dict(shares) | {
        name: replace(shares[name], turn_at=now, heartbeat_at=now)
        for _, name in waiting[: max(0, free)]
        if shares[name].awaits_turn
    }


def stopped_result(shares: Shares, stop: Reason) -> WorkerResult:
    """Return the result of a run that ``find_stop`` has ended although no host has failed.

    After an edit it is a failure, because whoever edited the job may not know of the run. No
    policy retries it, or the remaining hosts would get the new target unasked.
    """
    done = sum(not own.not_reached for own in shares.values())
    why = _STOPS.get(stop, "the run was cancelled")
    return WorkerResult(
        error_kind=ErrorKind.NOT_STARTED if stop is Reason.CHANGED else ErrorKind.CANCELLED,
        error=f"stopped after {done} of {len(shares)} runners, because {why}; a retry continues",
        retry=False,
        started=done > 0,
    )


def find_latest_turn(
    open_attempts: Iterable[DeferredAttempt],
    unfinished: Sequence[Execution],
    recent: Sequence[Execution],
) -> Millis:
    """Return when a job's rolling runs last moved on, if any run is unfinished; otherwise 0.

    A job's deadlines allow for one host, so they count from then.
    """
    ended = (
        attempt.started_at + round(attempt.duration_ms)
        for run in ((*unfinished, *recent) if unfinished else ())
        for attempt in run.attempts
        if any("turn" in share for share in attempt.shares.values())
    )
    return max([*ended, *(attempt.turn_at for attempt in open_attempts)], default=0)
