"""Handle the requests in which runners claim commands and report their output and results."""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.cluster.bus import Bus, CommandsWaiting
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.calls.placeholder_values import CannotRender, placeholder_values
from tocsin.domain.calls.placeholders import SECRET, Template
from tocsin.domain.deferred.attempts import DeferredAttempt, DeferredRun, Phase, WorkerResult
from tocsin.domain.errors import Conflict, StoreUnavailable
from tocsin.domain.executions.model import ErrorKind, Execution, State
from tocsin.domain.executions.output_keywords import (
    add_found_keywords,
    check_output,
    check_values,
    search_output,
)
from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import HELD
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.absent_runners import drop_runner, drop_waiting_runner
from tocsin.domain.runners.command_results import CommandResult, result_from_report
from tocsin.domain.runners.command_runs import ALL_RUNNERS, command_target
from tocsin.domain.runners.model import Runner
from tocsin.domain.runners.output_files import describe_cure, read_files
from tocsin.domain.runners.progress import RunnerProgress, progress_by_runner, runner_progress
from tocsin.domain.runners.run_admission import replace_on_runner
from tocsin.domain.secrets.references import SecretNotReadYet, SecretUnavailable
from tocsin.domain.targets.command import CommandTarget
from tocsin.group_commit import GroupCommit
from tocsin.services.common.scope import CallerScope
from tocsin.services.executions.deferred_reports import DeferredService
from tocsin.services.runners.early_takes import EarlyRunRequests
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import ChildReader, DeferredStore, ExecutionStore, RunnerReader
from tocsin.store.port.deferred import UpcomingAttempt

MAX_LISTED = 10_000

MAX_LOOKUPS = 100
"""Runners' keys that are looked up in one query at most."""

_UNKNOWN = "it is unknown, or belongs to another runner or claim"
_RUN_ID = re.compile(r"([0-9a-f-]{36})\.([0-9]{1,4})")


class _Store(ChildReader, DeferredStore, ExecutionStore, RunnerReader, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class TakenRun:
    """A command that a runner may now start."""

    run: DeferredRun
    target: CommandTarget
    runner_name: str
    secrets: Mapping[str, str]
    """Values by ``secret.NAME``."""
    args: Sequence[str]
    env: Mapping[str, str]
    """The target's, with their placeholders filled in."""


def _fill_in_command(
    run: DeferredRun, target: CommandTarget, runner: Runner, secrets: Mapping[str, str]
) -> TakenRun:
    assert run.job is not None  # noqa: S101  # its target was read
    values = placeholder_values(run.job, run.execution, run.attempt.number)
    values.update(secrets)
    return TakenRun(
        run=run,
        target=target,
        runner_name=runner.name,
        secrets=secrets,
        args=[Template.parse(text).render(values) for text in target.args],
        env={name: Template.parse(text).render(values) for name, text in target.env.items()},
    )


def run_id(attempt: DeferredAttempt | UpcomingAttempt) -> str:
    """Return the id by which runners refer to an attempt."""
    return f"{attempt.execution_id}.{attempt.number}"


class CommandRunService:
    """Assigns commands to runners and records their reports. Requests are safe to repeat.

    A report raises ``Conflict`` unless it has the ``claim`` token with which the run was taken.
    """

    def __init__(
        self,
        *,
        store: _Store,
        bus: Bus,
        deferred: DeferredService,
        vault: Vault,
        now: Callable[[], Millis],
        is_held: Callable[[], bool],
    ) -> None:
        self._is_held = is_held
        self._store = store
        self._bus = bus
        self._deferred = deferred
        self._vault = vault
        self._now = now
        self._lookups = GroupCommit(self._find_runners, max_size=MAX_LOOKUPS)
        self.early_takes = EarlyRunRequests(store=store, bus=bus, now=now)

    async def authenticate(self, key: str) -> Runner | None:
        """Return the runner that has this key."""
        return await self._lookups.submit(secret_hash(key))

    async def _find_runners(self, key_hashes: Sequence[str]) -> list[Runner | None]:
        found = await self._store.find_runners(set(key_hashes))
        return [found.get(key_hash) for key_hash in key_hashes]

    async def running_by_runner(self, scope: CallerScope) -> Mapping[str, Sequence[Execution]]:
        """Return the running executions that a caller can see, by runner name."""
        found = defaultdict(list)
        for run in await self._store.list_runs(scope.namespace, Phase.RUNNING, limit=MAX_LISTED):
            if run.job is not None and scope.can_see(run.job):
                for name, share in progress_by_runner(run).items():
                    if share.running:
                        found[name].append(run.execution)
        return found

    async def list_bound_jobs(self, runner: Runner) -> list[str]:
        """Name the jobs with a run that only this runner may take: now, or after a running one."""
        waiting = await self._store.list_runs(runner.namespace, Phase.WAITING, limit=MAX_LISTED)
        jobs = [run.job for run in waiting if runner.name in command_runs.list_bound_runners(run)]
        for run in await self._store.list_runs(runner.namespace, Phase.RUNNING, worker=runner.name):
            for child in await self._store.list_children(run.attempt.job_id, limit=MAX_LOOKUPS):
                target = child.spec.target
                if isinstance(target, CommandTarget) and target.same_runner:
                    jobs += (
                        [child] if runner.is_selected_by(target) and not target.all_runners else []
                    )
        return sorted({job.name for job in jobs if job is not None})

    async def take(self, runner: Runner, ref: str, claim: str, *, wait: float = 0) -> TakenRun:
        """Assign a run to the first runner that asks; raises ``Conflict`` if it must not start.

        If the run is not due yet, this waits for it for up to ``wait`` seconds.
        """
        execution_id, number = _parse_run_id(ref)
        if self._is_held():
            raise _unavailable_error(HELD)
        answer = await self.early_takes.take(runner, execution_id, number, claim, wait)
        if answer is not None:
            await self._stop_replaced_runs(*answer)
            return await self._hand_over_command(*answer, claim)
        if await self._lookups.submit(runner.key_hash) is None:
            raise _unavailable_error("the runner's key was revoked")
        if await self._is_being_stored(runner, execution_id, number):
            raise StoreUnavailable("the run is not stored yet; ask again")
        raise _unavailable_error(_UNKNOWN)

    async def _is_being_stored(self, runner: Runner, execution_id: str, number: int) -> bool:
        """Whether a node may be storing this attempt, together with an earlier request for it.

        After a refusal the runner forgets its claim, so such a late grant would never start.
        """
        execution = await self._store.get_execution(execution_id)
        return (
            execution is not None
            and execution.namespace == runner.namespace
            and execution.state is State.CLAIMED
            and len(execution.attempts) == number - 1
            and (execution.available_at or execution.due) <= self._now()
        )

    async def _stop_replaced_runs(self, new: DeferredRun, runner: Runner) -> None:
        """Apply overlap ``replace`` on one runner, which has just queued a new run."""
        share, name = runner_progress(new, runner.name), runner.name
        if share is None or not share.queued:
            return
        for old in await self._list_running(runner):
            if replace_on_runner(old, new, name).attempt != old.attempt:
                await self._update_run(old, lambda run, _: replace_on_runner(run, new, name))

    async def drop_runner(self, runner: Runner) -> None:
        """End the runs of a runner that has been removed, since it can no longer report."""
        for run in await self._list_running(runner):
            await self._update_run(run, lambda run, now: drop_runner(run, runner.name, now))

    async def drop_waiting_runner(self, runner: Runner) -> None:
        """Stop waiting for a runner that has been drained."""
        name = runner.name
        for run in await self._list_running(runner):
            await self._update_run(run, lambda run, now: drop_waiting_runner(run, name, now))

    async def _list_running(self, runner: Runner) -> list[DeferredRun]:
        return [
            run
            for worker in (runner.name, ALL_RUNNERS)
            for run in await self._store.list_runs(runner.namespace, Phase.RUNNING, worker=worker)
            if runner.name in run.attempt.state
        ]

    async def _hand_over_command(self, run: DeferredRun, runner: Runner, claim: str) -> TakenRun:
        """Return a command and its secrets, if this runner holds the run and may still start it."""
        share, target = runner_progress(run, runner.name), command_target(run)
        if share is None or share.claim != claim or not share.running:
            raise _unavailable_error("another runner has taken it, or it is no longer waiting")
        if target is None or not command_runs.is_eligible(run, runner):
            kind = ErrorKind.CANCELLED if run.execution.cancelling else ErrorKind.NOT_STARTED
            raise await self._fail_before_start(
                run, runner, kind, "cancelled or changed before it started"
            )
        names = [name for _, name in target.secret_refs()]
        if names:
            await self._vault.refresh()  # Another node may have set one a moment ago.
        try:
            await self._vault.ensure_loaded(runner.namespace, names)
        except SecretNotReadYet as error:
            raise StoreUnavailable(str(error)) from None  # The runner asks again.
        except SecretUnavailable as error:
            raise await self._fail_before_start(
                run, runner, ErrorKind.CONNECTION, str(error)
            ) from None
        secrets = {}
        for name in names:
            if (secret := self._vault.get(runner.namespace, name)) is None:
                message = f"the secret {name} does not exist, or cannot be decrypted"
                raise await self._fail_before_start(run, runner, ErrorKind.NOT_STARTED, message)
            secrets[SECRET + name] = secret.value
        try:
            return _fill_in_command(run, target, runner, secrets)
        except CannotRender as error:
            raise await self._fail_before_start(
                run, runner, ErrorKind.NOT_STARTED, str(error)
            ) from None

    async def heartbeat(self, runner: Runner, ref: str, claim: str) -> bool:
        """Record that a command is running; return whether it should be stopped."""
        run, share = await self._get_claimed_run(runner, ref, claim)
        if command_runs.needs_heartbeat(run, share, self._now()):
            run = await self._update_run(
                run, lambda run, now: command_runs.heartbeat(run, runner.name, now)
            )
        return command_runs.should_stop(run, runner.name)

    async def append_output(
        self, runner: Runner, ref: str, claim: str, data: bytes, offset: int
    ) -> bool:
        """Store output, which counts as a heartbeat; return whether the command should stop."""
        found, _ = await self._get_claimed_run(runner, ref, claim)
        masker = await self._deferred.build_masker(found)

        def decide(run: DeferredRun, now: Millis) -> DeferredRun:
            run = command_runs.heartbeat(run, runner.name, now)
            run = search_output(run, data, offset, runner.name)
            if run.attempt.worker != ALL_RUNNERS:
                return masker.append(run, data, offset)
            lines = command_runs.prefix_output_lines(run, runner.name, data, offset)
            return masker.append_lines(*lines)

        run = await self._deferred.update(found.execution.id, found.attempt.number, decide)
        return command_runs.should_stop(run, runner.name)

    async def finish(self, runner: Runner, ref: str, claim: str, report: CommandResult) -> None:
        """Store how a command ended. Only the first result counts."""
        found, share = await self._get_claimed_run(runner, ref, claim)
        masker = await self._deferred.build_masker(found)
        reported = result_from_report(found, share, report)
        result = await masker.mask_result(reported, runner.namespace)
        failure, success = report.failure_keyword_index, report.success_keyword_index
        values = masker.refuse_secrets(read_files(report.outputs, reported))
        cure = describe_cure(found, runner, report.outputs)

        def decide(run: DeferredRun, now: Millis) -> DeferredRun:
            run = add_found_keywords(run, runner.name, failure=failure, success=success)
            run = masker.flush(run)
            checked = check_output(run, result, now, runner.name, share.turn_at)
            checked = check_values(run, checked, values, cure)
            return command_runs.finish(run, runner.name, checked, now)

        run = await self._update_run(found, decide)
        if share.turn and command_runs.awaits_runner(run):
            self._bus.publish(CommandsWaiting(namespace=runner.namespace))

    async def _fail_before_start(
        self, run: DeferredRun, runner: Runner, kind: ErrorKind, error: str
    ) -> Conflict:
        """Record that a runner must not start the command it took, and return the error to send."""
        result = WorkerResult(error_kind=kind, error=error, started=False)

        def decide(run: DeferredRun, now: Millis) -> DeferredRun:
            if progress_by_runner(run)[runner.name].confirmed:
                return run  # A delayed duplicate of a take that succeeded.
            return command_runs.finish(run, runner.name, result, now)

        await self._update_run(run, decide)
        return _unavailable_error(error)

    async def _update_run(
        self, run: DeferredRun, decide: Callable[[DeferredRun, Millis], DeferredRun]
    ) -> DeferredRun:
        return await self._deferred.update(run.attempt.execution_id, run.attempt.number, decide)

    async def _get_run(self, runner: Runner, ref: str) -> DeferredRun:
        run = await self._store.get_run(*_parse_run_id(ref))
        if not run or run.attempt.namespace != runner.namespace:
            raise _unavailable_error(_UNKNOWN)
        return run

    async def _get_claimed_run(
        self, runner: Runner, ref: str, claim: str
    ) -> tuple[DeferredRun, RunnerProgress]:
        run = await self._get_run(runner, ref)
        share = runner_progress(run, runner.name)
        if share is None or share.claim != claim:
            raise _unavailable_error(_UNKNOWN)
        return run, share


def _parse_run_id(ref: str) -> tuple[str, int]:
    parts = _RUN_ID.fullmatch(ref)
    if parts is None:
        raise _unavailable_error(_UNKNOWN)
    return parts[1], int(parts[2])


def _unavailable_error(reason: str) -> Conflict:
    return Conflict(f"the run is unavailable: {reason}", code="run_unavailable")
