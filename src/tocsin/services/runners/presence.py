"""What a poll says about its runner: that it is online, and which instance and runs it has."""

from collections.abc import Callable

import structlog
from msgspec.structs import replace

from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.runners.absent_runners import unconfirmed_claims
from tocsin.domain.runners.instances import admit_instance
from tocsin.domain.runners.model import (
    HOW_TO_UPGRADE,
    OLDEST_VERSION,
    Runner,
    RunnerHost,
    RunnerStatus,
)
from tocsin.services.runners.takes_and_results import MAX_LISTED, run_id
from tocsin.store.port import DeferredStore, RunnerStore

log = structlog.stdlib.get_logger("tocsin.api")

SEEN_INTERVAL: Millis = 10 * SECOND
"""Between the writes that record all runners that have polled."""

BUSY_SEEN_INTERVAL: Millis = 2 * SECOND
"""The same while runs wait, so that their alerts can tell a full runner from an absent one."""

COMPARE_INTERVAL: Millis = 10 * SECOND
"""Between the searches of a namespace for runs on which their runners do not report."""


class RunnerPresence:
    """Admits one instance of each runner, and records when it has polled."""

    def __init__(self, *, store: RunnerStore, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now
        self._seen: dict[str, Millis] = {}
        """The time of each poll that is not stored yet, by the hash of its runner's key."""
        self._seen_at: Millis = 0
        self._warned: set[str] = set()
        """The names of the nodes' own runners whose label is known to be taken."""

    async def admit(self, runner: Runner, host: RunnerHost) -> Runner:
        """Return the runner as it describes itself.

        Raises ``Conflict`` to a second instance, and to a runner that is too old. The poll of that
        is recorded, so that its problem opens.
        """
        now, instance = self._now(), host.instance
        if admit_instance(runner, host, now) != runner.instances:
            known = {rival.instance for rival in runner.instances.rivals}
            runner = await self._store.admit_runner(runner.key_hash, host, now) or runner
            if instance not in (runner.instances.holder, *known):
                log.warning("runner.refused", runner=runner.name, host=host.hostname)
        if runner.instances.holder != instance:
            raise Conflict(
                f"another instance of the runner {runner.name} has this key, on the host "
                f"{runner.host.hostname}. If that one has stopped, this one takes over after a "
                "minute. If this host is a copy, register it as a runner of its own",
                code="runner_in_use",
            )
        contested = any(not rival.is_clone for rival in runner.instances.rivals)
        is_news = host != runner.host or runner.status(now) is not RunnerStatus.ONLINE
        if contested or is_news or host.is_too_old:
            await self._store.mark_runner_seen(runner.key_hash, now, host=host)
        else:
            self._seen[runner.key_hash] = now
        if host.is_too_old:
            raise Conflict(
                f"this runner has version {host.version}, and the server needs {OLDEST_VERSION} or "
                f"newer; {HOW_TO_UPGRADE}",
                code="runner_too_old",
            )
        if runner.is_on_server and host.free_form:
            self._warn_if_label_is_taken(runner)
        return replace(runner, host=host)

    def _warn_if_label_is_taken(self, runner: Runner) -> None:
        if not runner.label_taken:
            self._warned.discard(runner.name)
        elif runner.name not in self._warned:
            self._warned.add(runner.name)
            log.warning(
                "runner.label_taken",
                meaning="a host's runner is named server, so this server takes no scripts by "
                "that label",
                remedy=f"to run a script on this server, select the runner {runner.name}",
            )

    async def store_last_seen(self, *, runs_waiting: bool) -> None:
        """Record the runners that have polled, unless that was done a moment ago."""
        now = self._now()
        interval = BUSY_SEEN_INTERVAL if runs_waiting else SEEN_INTERVAL
        if self._seen and abs(now - self._seen_at) >= interval:
            seen, self._seen, self._seen_at = self._seen, {}, now
            await self._store.record_polls(seen, now)


class UnconfirmedRuns:
    """The runs that are stored as running, but have had no heartbeat lately.

    A poll's response lists them, and the runner looks them up in its journal. The comparison is
    made there because the runner records each claim before the server does, so it has no race.
    """

    def __init__(self, *, store: DeferredStore, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now
        self._loaded_at: dict[str, Millis] = {}
        self._claims: dict[str, dict[str, dict[str, str]]] = {}
        """By namespace, runner and run id."""

    async def refresh(self, namespace: str) -> None:
        """Search a namespace, unless that was done a moment ago."""
        now = self._now()
        if abs(now - self._loaded_at.get(namespace, 0)) < COMPARE_INTERVAL:
            return
        self._loaded_at[namespace] = now
        found: dict[str, dict[str, str]] = {}
        for run in await self._store.list_runs(namespace, Phase.RUNNING, limit=MAX_LISTED):
            for name, claim in unconfirmed_claims(run, now).items():
                found.setdefault(name, {})[run_id(run.attempt)] = claim
        self._claims[namespace] = found

    def pop(self, runner: Runner) -> dict[str, str]:
        """Return the claims, by run id, about which a runner has not been asked yet."""
        return self._claims.get(runner.namespace, {}).pop(runner.name, {})
