"""What the manual promises for each run that goes wrong: a deadline, or an excuse."""

from dataclasses import dataclass, replace
from math import inf

from tests.simulation.alerts.stretches.record import GRACE, WAKE_UP, Kind, Result, Run
from tests.support.stories.clock import HOUR, MINUTE

LONGEST_GAP = 2 * HOUR
SECOND_CHANCE = 70 * MINUTE
UNCOVERED_AFTER = 5 * MINUTE
REOPEN_WITHIN = 10 * MINUTE


@dataclass(frozen=True, kw_only=True)
class Duty:
    """A channel must hear of a run's stretch."""

    kind: str
    """The name of the violation, if it does not."""
    run: Run
    due: float
    is_urgent: bool = False
    """Whether it does not wait for the gap of an announced incident."""
    deadline: float = inf


class Promise:
    """The duties towards one channel. Where there is none, a method returns the excuse."""

    def __init__(self, record, ledger, inbox):
        self._record = record
        self._ledger = ledger
        self._inbox = inbox

    def judge(self, stretch, run):
        duty = self._judge_run(stretch, run)
        if isinstance(duty, str):
            return duty
        if self._is_flapping(stretch):
            return "failed again before its recovery was sent"
        if silence := self._find_silence(run, duty.due):
            # After a silence, a monitor that has missed runs gets until its next run's deadline.
            due = silence.until + (HOUR + GRACE if stretch.subject.kind == "monitor" else 0)
            if stretch.end <= self._record.allow_for_jumps(due):
                return "silenced"
            duty = replace(duty, kind="after-silence", due=due, is_urgent=False)
        return self._set_deadline(duty)

    def judge_action(self, stretch, action):
        """Return the duty that arises when a person ends the messages of an incident, if any."""
        for run in stretch.runs:
            if run.result == Result.BLOCKED or self._find_detection(run) + WAKE_UP > action.at + 1:
                continue
            duty = self.judge(stretch, run)
            has_chance = duty == "healed in its second chance" and stretch.end > action.at + MINUTE
            is_owed = isinstance(duty, Duty) and duty.kind != "after-silence"
            if self._find_silence(run, run.at) or not (is_owed or has_chance):
                continue
            if self._was_in_incident(stretch, action.incident):
                kind = "dismissed-in-chance" if self._may_wait(stretch, run) else "dismissed"
                duty = Duty(kind=kind, run=run, due=action.at, is_urgent=True)
                return self._set_deadline(duty)
        return None

    def _judge_run(self, stretch, run):
        if stretch.subject.kind == "call":
            return self._judge_call(stretch, run)
        if run.result == Result.LOST:
            return self._judge_loss(stretch, run)
        if stretch.subject.kind == "monitor":
            due, is_slow = self._find_detection(run), bool(stretch.subject.takes)
            kind = "after-warning" if is_slow else "monitor"
            return Duty(kind=kind, run=run, due=due, is_urgent=is_slow)
        if run.result == Result.BLOCKED:
            return self._judge_wait(stretch, run)
        return self._judge_job(stretch, run)

    def _judge_call(self, stretch, run):
        """No world has over twenty calls, so all earlier ones are among the last twenty."""
        if run is not stretch.runs[0]:
            return "a retry"
        results = {
            earlier.name: earlier.result
            for earlier in self._record.runs
            if earlier.at <= run.at
            and (call := self._record.subjects[earlier.name]).kind == "call"
            and call.is_latest
        }
        successes = sum(result == Result.SUCCEEDED for result in results.values())
        if stretch.subject.is_latest and successes >= 10 and len(results) - successes < 3:
            return "a forgiven call"
        return Duty(kind="one-off", run=run, due=run.at)

    def _judge_loss(self, stretch, run):
        due = self._find_detection(run)
        runs = self._ledger.runs[run.name]
        recent = runs[: runs.index(run)][-18:]  # With this run and the next, those are twenty.
        if stretch.end <= due:
            if not any(earlier.result in (Result.FAILED, Result.LOST) for earlier in recent):
                return "a single lost run"
            last = self._inbox.find_last(run.name, run.at)
            if last and run.name in last.warned:
                return "the warning about lost runs stands"
        return Duty(kind="lost-run", run=run, due=due)

    def _judge_wait(self, stretch, run):
        if stretch.subject.kind == "script":
            return "waits for its host"
        due = self._find_end_of_cover(run) + UNCOVERED_AFTER
        if due == inf or self._ledger.find_end_of_wait(run) <= self._record.allow_for_jumps(due):
            return "covered by its parent"
        kind = "child-waits" if self._is_cause_named(run) else "chain-unheard"
        duty = Duty(kind=kind, run=run, due=due)
        return self._grant_second_chance(stretch, duty) if self._may_wait(stretch, run) else duty

    def _judge_job(self, stretch, run):
        subject = stretch.subject
        # A pause closes the incident, so the first failure after it is a first failure again.
        earlier = [
            found
            for found in stretch.runs[: stretch.runs.index(run)]
            if self._record.find_next_pause(run.name, found.at) > run.at
        ]
        failures = [found for found in earlier if found.result == Result.FAILED]
        if any(found.scheduled >= run.scheduled for found in failures):
            return "a retry"
        if run.result == Result.MISSED:
            due = run.at + UNCOVERED_AFTER * (subject.kind == "script")
            duty = Duty(kind="child-misses" if subject.parent else "missed", run=run, due=due)
        elif any(found.result == Result.BLOCKED for found in earlier):
            duty = Duty(kind="child-fails", run=run, due=run.at)
        else:
            duty = Duty(kind="job", run=run, due=run.at, is_urgent=subject.never_repeats)
        if not self._may_wait(stretch, run):
            return duty
        if failures and run.result == Result.FAILED:
            return replace(duty, kind="second-chance", is_urgent=True)
        return self._grant_second_chance(stretch, duty)

    def _may_wait(self, stretch, run):
        subject = stretch.subject
        has_succeeded = any(
            earlier.result == Result.SUCCEEDED and earlier.at < run.at
            for earlier in self._ledger.runs[run.name]
        )
        return subject.is_latest and subject.every <= HOUR and has_succeeded

    def _grant_second_chance(self, stretch, duty):
        due = duty.due + SECOND_CHANCE
        if stretch.end <= self._record.allow_for_jumps(due):
            return "healed in its second chance"
        return replace(duty, due=due)

    def _find_detection(self, run):
        subject = self._record.subjects[run.name]
        if subject.kind != "monitor" or run.result == Result.FAILED:
            return run.at
        return run.scheduled + GRACE + (subject.every if run.result == Result.LOST else 0)

    def _find_end_of_cover(self, blocked):
        """Return until when an ancestor that has this channel is down, and not paused.

        Whether the channel hears of that ancestor in time is the ancestor's own duty.
        """
        spans = sorted(
            (run.at, min(stretch.end, self._record.find_next_pause(name, run.at)))
            for name in self._record.list_ancestors(blocked.name)
            if self._inbox.channel in self._record.subjects[name].channels
            for stretch in self._ledger.stretches[name]
            for run in stretch.runs
        )
        until = self._find_start_of_block(blocked)
        for start, end in spans:
            if start <= until + UNCOVERED_AFTER:
                until = max(until, end)
        return until

    def _find_start_of_block(self, blocked):
        """While the parent's run is itself waiting, it has not failed and may yet take place.

        Nor is the child of a poll blocked before the poll's next run has ended.
        """
        parent = self._record.subjects[blocked.name].parent
        needed = [run for run in self._ledger.runs[parent] if run.scheduled <= blocked.scheduled]
        latest = max((run.scheduled for run in needed), default=None)
        waits = [run for run in needed if run.scheduled == latest and run.result == Result.BLOCKED]
        later = [run for run in self._ledger.runs[parent] if run.scheduled > blocked.scheduled]
        following = later[:1] if self._record.subjects[parent].every < HOUR else []
        waits += (run for run in following if run.result == Result.BLOCKED)
        ends = [*map(self._ledger.find_end_of_wait, waits), *(run.at for run in following)]
        return max([blocked.at, *ends])

    def _is_cause_named(self, blocked):
        for name in self._record.list_ancestors(blocked.name):
            cause = self._ledger.find_stretch(name, blocked.at + MINUTE)
            naming = cause and self._inbox.find_naming(cause)
            if naming and naming.at <= cause.end + MINUTE:
                return True
        return False

    def _is_flapping(self, stretch):
        name = stretch.subject.name
        last = self._inbox.find_last(name, stretch.start)
        return (
            last is not None
            and name in last.down - last.warned
            and self._inbox.list_named(last.incident, stretch.start) == {name}
            and any(
                0 <= stretch.start - earlier.end <= REOPEN_WITHIN
                for earlier in self._ledger.stretches[name]
            )
        )

    def _find_silence(self, run, due):
        """Return the last silence that began before a run, on an incident that has its subject."""
        silences = [
            action
            for action in self._record.actions
            if action.verb == "silence"
            and action.at < self._find_detection(run)
            and due < action.until
            and self._is_silenced_by(action, run.name)
        ]
        return max(silences, key=lambda action: action.until, default=None)

    def _is_silenced_by(self, silence, name):
        """Whether a subject was in the silenced incident, be it only as a waiting child."""
        messages = [found for found in self._record.messages if found.incident == silence.incident]
        if self._ledger.find_stretch(name, silence.at):
            chain = {name, *self._record.list_ancestors(name)}
            return any(chain & message.names for message in messages)
        return any(name in found.names and found.at < silence.at + 2 * MINUTE for found in messages)

    def _was_in_incident(self, stretch, incident):
        """Whether a message, of any kind and to any channel, shows a stretch in an incident."""
        name = stretch.subject.name
        later = [
            found.start for found in self._ledger.stretches[name] if found.start > stretch.start
        ]
        messages = [
            message
            for message in self._record.messages
            if message.incident == incident
            and message.kind != Kind.SUMMARY
            and name in message.names
            and message.at < min(later, default=inf)
        ]
        if any(message.at < stretch.start for message in messages):
            # The incident goes on listing the subject's earlier stretch, as recovered.
            return any(name in found.down and found.at >= stretch.start for found in messages)
        return bool(messages)

    def _set_deadline(self, duty):
        record, run = self._record, duty.run
        if duty.is_urgent:
            allowed = MINUTE
        elif self._inbox.may_be_in_gap(min(run.scheduled, duty.due), duty.due + WAKE_UP):
            allowed = LONGEST_GAP
        else:
            allowed = 0
        deadline = record.allow_for_jumps(record.allow_for_jumps(duty.due) - WAKE_UP + allowed)
        if record.find_next_pause(run.name, run.at) <= deadline:
            return "paused"
        if deadline > record.end - MINUTE:
            return "the world ended first"
        return replace(duty, deadline=deadline)
