"""The runner's main loop, which takes runs and makes sure that each has a supervisor process."""

from __future__ import annotations

import gc
import os
import re
import signal
import socket
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NoReturn

from tocsin.standalone.adopt.drift import find_drift
from tocsin.standalone.runner.clock import measure_offset
from tocsin.standalone.runner.journal import SLOTS, Entry, Journal, State
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.policy import Policy
from tocsin.standalone.runner.processes import become_supervisor, close_descriptors
from tocsin.standalone.runner.schedules import ScheduleSender
from tocsin.standalone.runner.server import Refused, RunnerClient, Unavailable
from tocsin.standalone.runner.server_stop import SERVER_STOP_SIGNAL
from tocsin.standalone.runner.supervisor import STOP_SIGNALS, StartGrant, Supervisor, take_run

POLL_WAIT = 45
"""Seconds for which the server may hold a poll."""

BUSY_POLL_WAIT = 1
"""Seconds for which the server may hold a poll while half of the slots or more are in use."""

RESTART_INTERVAL = 1.0
"""Seconds before a run's failed supervisor is replaced at the earliest."""

_NO_RECORD: dict[str, Any] = {
    "stopped": "lost",
    "error": "the runner has no record of it; its host was rebuilt, or an old backup was restored",
}

_RUN_ID = re.compile(r"[A-Za-z0-9._-]{1,200}")

DRIFT_INTERVAL = 15.0
"""Seconds between comparisons of the adopted lines with the crontabs."""


class _PollOutdated(Exception):
    """The configured commands changed while a poll request to the server was waiting."""


class Runner:
    """Polls the server for commands to run. It uses a single thread, so that it can fork safely."""

    def __init__(
        self,
        server: RunnerClient,
        journal: Journal,
        policy: Policy,
        max_runs: int,
        stop_grace: float,
    ) -> None:
        """``stop_grace`` is how many seconds ``finish_runs`` gives to commands and results."""
        self._server = server
        self._journal = journal
        self._policy = policy
        self._schedules = ScheduleSender(policy.files)
        self._max_runs = max_runs
        self._stop_grace = stop_grace
        self._drift, self._drift_due = "", 0.0
        self._entries = {slot: entry for slot in range(SLOTS) if (entry := journal.read(slot))}
        self._active = dict.fromkeys(self._entries, 0.0)
        """The slots of unreported runs, each with the earliest time to fork another supervisor."""
        self._children: dict[int, int] = {}
        """The slots of this process's supervisors, by process id."""
        self._connected = False
        self._admitted = False
        """Whether the server has accepted this instance. Until then the journal may be a copy."""
        self._clock_offset = 0
        self._last_error: str | None = None

    def run(self, on_admission: Callable[[], None]) -> NoReturn:
        """Poll until a signal ends the process. Running commands are not affected."""
        gc.freeze()  # supervisors then share this memory
        while not self._admitted:
            self._step()
        on_admission()
        while True:
            self._step()

    def finish_runs(self) -> None:
        """Have the supervisors end their commands within the grace, and wait for their reports."""
        self._admitted = False  # so that no supervisor is replaced
        # A new child has no lock yet, and the supervisors of an earlier runner are no children.
        for pid in {*self._children, *map(self._journal.find_holder, self._active)} - {0}:
            with suppress(ProcessLookupError):
                os.kill(pid, SERVER_STOP_SIGNAL)
        while self._children or any(map(self._journal.is_locked, self._active)):
            time.sleep(0.05)
            self._check_supervisors()

    def _step(self) -> None:
        with suppress(_PollOutdated):
            self._check_local_state()
            self._poll_once()

    def _poll_once(self) -> None:
        capacity = max(0, self._max_runs - len(self._active))
        # Half of the slots stay free for runs that are due already.
        max_upcoming = max(0, self._max_runs // 2 - len(self._active))
        wait = BUSY_POLL_WAIT if self._active and not max_upcoming else POLL_WAIT
        config_error = "\n".join([*self._policy.config_error.splitlines(), *self._schedules.errors])
        request = {
            "hostname": socket.gethostname(),
            "instance": self._journal.instance,
            "process": self._journal.process,
            "stopped_process": self._journal.stopped_process,
            "clock_offset": self._clock_offset,
            "commands": sorted(self._policy.commands),
            "free_form": self._policy.free_form,
            # A file name may be undecodable, and an invalid poll would stop all commands.
            "config_error": config_error.encode(errors="replace").decode()[:2_000],
            "capacity": capacity,
            "max_upcoming": max_upcoming,
            "wait": wait if self._connected else 0,
        }
        if time.monotonic() >= self._drift_due:
            self._drift = "; ".join(find_drift(self._policy.files))
            self._drift_due = time.monotonic() + DRIFT_INTERVAL
        if self._drift:
            request["cron_drift"] = self._drift.encode(errors="replace").decode()[:2_000]
        self._schedules.add_to(request)
        sent_at = time.time()
        try:
            response = self._server.poll(request, self._check_local_state)
        except Unavailable as error:
            self._schedules.on_failure(request, str(error))
            self._connected = False
            if str(error) != self._last_error:
                log("runner.disconnected", reason=str(error))
            self._last_error = str(error)
            time.sleep(self._server.backoff)
            return
        self._schedules.on_response(request, response)
        if not self._connected:
            log("runner.connected", server=self._server.address, name=response.get("name"))
        self._connected, self._admitted, self._last_error = True, True, None
        self._clock_offset = measure_offset(self._clock_offset, sent_at, response)
        offers, upcoming = (
            [run_id for run_id in response.get(name) or () if _RUN_ID.fullmatch(str(run_id))][
                :capacity
            ]
            for name in ("offers", "upcoming")
        )
        granted = (offers or upcoming) and self._accept_runs(
            offers, upcoming[: capacity - len(offers)]
        )
        for run in response.get("unconfirmed") or ():
            self._confirm_run(run["id"], run["claim"])
        if offers and not granted:
            time.sleep(0.05)  # the server may offer the same runs again at once

    def _confirm_run(self, run_id: str, claim: str) -> None:
        """Report the end of a run that the server takes to be running here, unless it is."""
        entry = next((entry for entry in self._entries.values() if entry.claim == claim), None)
        if (entry and entry.slot in self._active) or not _RUN_ID.fullmatch(run_id):
            return
        result = (entry and entry.details) or _NO_RECORD
        with suppress(Refused, Unavailable):  # the server asks again
            self._server.post(Entry(0, 0, run_id, claim, ""), "result", **result)
            log("run.result_repeated" if result is not _NO_RECORD else "run.unknown", run=run_id)

    def _accept_runs(self, offers: Sequence[str], upcoming: Sequence[str]) -> bool:
        """Start due runs and prepare upcoming ones; return whether the server granted a due run."""
        self._check_supervisors()
        self._policy.reload()
        # A stop between the claim and the fork would delay the run until the next start.
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            due = [entry for run_id in offers if (entry := self._record_claim(run_id))]
            prepared = [entry for run_id in upcoming if (entry := self._record_claim(run_id))]
            self._journal.sync()
        except OSError as error:
            self._fail_unrecorded_runs(
                offers, f"the runner cannot write to its state directory: {error}"
            )
            return False
        else:
            granted = sum(map(self._take_and_start_run, due))
            for entry in prepared:
                self._fork_supervisor(entry, None, upcoming=True)
            return granted > 0
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)

    def _record_claim(self, run_id: str) -> Entry | None:
        """Write a journal entry for an offered run; return ``None`` if it is already running."""
        entries = self._entries
        entry = next((entry for entry in entries.values() if entry.run_id == run_id), None)
        if entry and entry.slot in self._active:
            self._reclaim_run(entry.slot)
            return None
        if entry and entry.details.get("started_at_ms"):  # a restored database has forgotten it
            entry = entry._replace(state=State.ENDED)
        else:
            free = (slot for slot in range(SLOTS) if slot not in self._active)
            oldest = min(free, key=lambda slot: entries[slot].sequence if slot in entries else 0)
            sequence = max((entry.sequence for entry in entries.values()), default=0) + 1
            slot = entry.slot if entry else oldest
            entry = Entry(slot, sequence, run_id, os.urandom(16).hex(), self._journal.boot_id)
        self._journal.write(entry)
        entries[entry.slot], self._active[entry.slot] = entry, 0.0
        return entry

    def _reclaim_run(self, slot: int) -> None:
        """Claim a started run again, which is on offer because a restored database forgot that."""
        entry = self._journal.read(slot)
        if entry and entry.state is not State.CLAIMED:
            with suppress(Refused, Unavailable):
                take_run(self._server, entry)

    def _take_and_start_run(self, entry: Entry) -> bool:
        grant = None
        try:
            if self._connected:
                grant = take_run(self._server, entry)
        except Unavailable:
            self._connected = False  # the supervisor keeps trying
        except Refused:
            if entry.state is State.CLAIMED:
                self._free_slot(entry)
                return False
        self._fork_supervisor(entry, grant)
        return grant is not None

    def _free_slot(self, entry: Entry) -> None:
        """Release the journal slot of a run that this runner did not start."""
        self._entries[entry.slot] = entry = entry._replace(state=State.REPORTED)
        del self._active[entry.slot]
        with suppress(OSError):  # after a restart, the server refuses it again
            self._journal.write(entry)

    def _fail_unrecorded_runs(self, offers: Sequence[str], reason: str) -> None:
        """Report runs as failed to the server because the journal could not be written."""
        log("runner.journal_failed", reason=reason)
        recorded = {self._entries[slot].run_id for slot in self._active}
        for run_id in set(offers) - recorded:
            entry = Entry(0, 0, run_id, os.urandom(16).hex(), "")
            with suppress(Refused, Unavailable):
                take_run(self._server, entry)
                self._server.post(entry, "result", error=reason)

    def _check_local_state(self) -> None:
        """Check supervisors and configuration; raise ``_PollOutdated`` if the commands changed."""
        self._check_supervisors()
        if self._policy.reload():
            raise _PollOutdated

    def _check_supervisors(self) -> None:
        """Free the journal slots of completed runs, and replace supervisor processes that died."""
        with suppress(ChildProcessError):
            while pid := os.waitpid(-1, os.WNOHANG)[0]:
                self._children.pop(pid, None)
        for slot, restart_at in list(self._active.items()):
            if self._journal.is_locked(slot):
                continue
            entry = self._entries[slot] = self._journal.read(slot) or self._entries[slot]
            if entry.state is State.REPORTED:
                del self._active[slot]
                # Its supervisor may stay for background processes.
                self._children = {pid: its for pid, its in self._children.items() if its != slot}
            elif (
                self._admitted
                and slot not in self._children.values()
                and time.monotonic() >= restart_at
            ):
                self._fork_supervisor(entry, None)

    def _fork_supervisor(
        self, entry: Entry, grant: StartGrant | None, *, upcoming: bool = False
    ) -> None:
        self._active[entry.slot] = time.monotonic() + RESTART_INTERVAL
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            pid = os.fork()
            if pid == 0:
                self._run_supervisor(entry, grant, upcoming=upcoming)
            self._children[pid] = entry.slot
        except OSError as error:
            log("run.delayed", run=entry.run_id, reason=f"cannot fork: {error.strerror}")
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _run_supervisor(
        self, expected: Entry, grant: StartGrant | None, *, upcoming: bool
    ) -> NoReturn:
        try:
            become_supervisor()
            self._server.after_fork(self._journal)
            close_descriptors(keep=self._journal.descriptor)
            self._journal.lock(expected.slot)
            # Another supervisor may have held the lock in the meantime.
            entry = self._journal.read(expected.slot)
            if entry and entry.claim == expected.claim and entry.state is not State.REPORTED:
                supervisor = Supervisor(
                    self._journal, entry, self._server, self._policy, self._stop_grace
                )
                supervisor.supervise(grant, upcoming=upcoming)
        except Exception:  # noqa: BLE001  # the runner starts another supervisor
            sys.excepthook(*sys.exc_info())
        finally:
            os._exit(0)
