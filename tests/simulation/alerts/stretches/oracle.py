"""Compares the messages with what the ledger is owed.

| Violation | What went unheard, or was heard too late |
|---|---|
| job, monitor, missed, one-off, lost-run | A run of that kind |
| second-chance | The second failure in a row of a job with ``track: latest`` |
| child-waits | A blocked child, after its announced parent had recovered or was paused |
| chain-unheard | A blocked child, of whose parents the channel had not heard either |
| child-misses, child-fails | A child whose wait ran out, or which then failed by itself |
| dismissed | A subject whose incident a person acknowledged, silenced or closed |
| dismissed-in-chance | The same, for a job that has a second chance |
| dismissed-unannounced | The same, in an incident that had sent nothing at all |
| healed-unpaged | A stretch that healed in a gap, and was named by email but not to the pager |
| after-warning | A failure of a run that had been announced as too long |
| after-silence | A subject that was still down when its silence ended |

Three more are about other harm: ``no-page``, ``early-resolve`` and ``false-name``. The
module ``audience`` has the rest.
"""

from collections import Counter

from tests.simulation.alerts.stretches.audience import check_audience
from tests.simulation.alerts.stretches.inbox import Inbox
from tests.simulation.alerts.stretches.ledger import Ledger
from tests.simulation.alerts.stretches.promise import Duty, Promise
from tests.simulation.alerts.stretches.record import PAGER, Kind, Result, format_time
from tests.support.stories.clock import MINUTE

DISMISSALS = ("acknowledge", "silence", "close")


class Oracle:
    def __init__(self, record):
        self.findings = []
        """The kind and text of each violation."""
        self.checked = Counter()
        """How often each requirement or excuse applied, to show that no check is vacuous."""
        self._record = record
        self._ledger = Ledger(record)
        channels = {channel for found in record.subjects.values() for channel in found.channels}
        for channel in sorted(channels):
            self._check_channel(Inbox(record, channel))
        for action in record.actions:
            if action.verb in DISMISSALS:
                self._check_unannounced_incident(action)
        self.findings += check_audience(record, self._ledger, self.checked)

    @property
    def violations(self):
        """The first violation of each kind."""
        return dict(reversed(self.findings))

    def _check_channel(self, inbox):
        promise = Promise(self._record, self._ledger, inbox)
        for name, stretches in self._ledger.stretches.items():
            if inbox.channel in self._record.subjects[name].channels:
                for stretch in stretches:
                    self._check_stretch(stretch, inbox, promise)
        for message in inbox.messages:
            if message.kind == Kind.ALERT:
                self._check_names(message)
            elif message.kind == Kind.RESOLVE:
                self._check_resolve(message, inbox)

    def _check_stretch(self, stretch, inbox, promise):
        naming = inbox.find_naming(stretch)
        verdicts = [promise.judge(stretch, run) for run in stretch.runs]
        verdicts += [
            promise.judge_action(stretch, action)
            for action in self._record.actions
            if action.verb in DISMISSALS and not (naming and naming.at < action.at)
        ]
        duties = [verdict for verdict in verdicts if isinstance(verdict, Duty)]
        if not duties:
            self.checked[f"excused, {verdicts[0]}"] += 1
            return
        self.checked.update({duty.kind for duty in duties})
        self._check_duty(stretch, min(duties, key=lambda duty: duty.deadline), naming, inbox)
        # A message about its wait says nothing of a child's own failure.
        failure = next((run for run in stretch.runs if run.result == Result.FAILED), None)
        for duty in duties:
            is_own = duty.kind == "child-fails" and duty.run is failure
            if is_own and naming and naming.at < failure.at - 1:
                self._check_duty(stretch, duty, inbox.find_naming(stretch, failure.at), inbox)

    def _check_duty(self, stretch, duty, naming, inbox):
        if naming is None or naming.at > duty.deadline:
            heard = f"first at {format_time(naming.at)} ({naming.title})" if naming else "never"
            text = (
                f"{stretch}: its run of {format_time(duty.run.scheduled)} was {duty.run.result}, "
                f"so {inbox.channel} had to hear of it by {format_time(duty.deadline)} "
                f"(due at {format_time(duty.due)}), but did so {heard}"
            )
            is_over = inbox.channel == PAGER and self._has_healed_in_gap(stretch, duty)
            self.findings.append(("healed-unpaged" if is_over else duty.kind, text))
        elif inbox.channel == PAGER:
            self._check_page(stretch, duty, inbox)

    def _has_healed_in_gap(self, stretch, duty):
        """Whether email has named in time what was over before the pager's gap."""
        naming = Inbox(self._record, stretch.subject.channels[0]).find_naming(stretch)
        return naming is not None and stretch.end <= naming.at <= duty.deadline

    def _check_unannounced_incident(self, action):
        """No message shows who is in such an incident, so look for a job that was left out."""
        record, deadline = self._record, self._record.allow_for_jumps(action.at + MINUTE)
        alerts = [found for found in record.messages if found.kind == Kind.ALERT]
        alerts = [alert for alert in alerts if alert.incident == action.incident]
        down = [self._ledger.find_stretch(name, action.at) for name in record.subjects]
        down = [stretch for stretch in down if stretch]
        if (
            any(alert.at < action.at for alert in alerts)
            or any(stretch.subject.kind == "call" for stretch in down)
            or any(
                other.verb in ("silence", "pause") and other.at < action.at < other.until
                for other in record.actions
            )
        ):
            return
        self.checked["dismissed-unannounced"] += 1
        if any(alert.at <= deadline for alert in alerts):
            return
        for stretch in down:
            naming = Inbox(record, stretch.subject.channels[0]).find_naming(stretch)
            has_failed = stretch.runs[0].result == Result.FAILED
            if has_failed and (naming is None or naming.at > deadline):
                text = (
                    f"{stretch}: nobody had heard of it when a person chose to {action.verb} "
                    f"incident {action.incident} at {format_time(action.at)}, and no alert followed"
                )
                self.findings.append(("dismissed-unannounced", text))
                return

    def _check_page(self, stretch, duty, inbox):
        """A new trouble opens a new alert, unless somebody is paged for one that goes on."""
        name = stretch.subject.name
        if stretch.end <= duty.deadline or duty.kind.startswith("dismissed"):
            return
        if duty.kind == "child-waits" and any(
            message.title.startswith("Acknowledged") and name in message.down
            for message in self._record.messages
            if stretch.start <= message.at <= duty.due
        ):
            return  # Whoever acknowledged the parent has acknowledged this wait.
        for alert in inbox.list_open(stretch.start):
            for other in alert.down:
                trouble = self._ledger.find_stretch(other, stretch.start)
                if other != name and trouble and trouble.runs[-1].at > alert.at:
                    return
        self.checked["no-page"] += 1
        for message in inbox.alerts:
            if (
                stretch.start - 1 <= message.at <= duty.deadline + MINUTE
                and name in message.down
                and all(alert.key != message.key for alert in inbox.list_open(message.at))
            ):
                return
        text = f"{stretch}: it only changed an open alert, which pages nobody"
        self.findings.append(("no-page", text))

    def _check_resolve(self, resolve, inbox):
        """An alert stays open while a recurring subject that it names still fails."""
        record, soon = self._record, resolve.at + MINUTE
        alert = next(
            (found for found in inbox.list_open(resolve.at) if found.key == resolve.key), None
        )
        if alert is None or any(
            action.verb in ("acknowledge", "close")
            and action.incident == alert.incident
            and action.at <= resolve.at
            for action in record.actions
        ):
            return
        self.checked["early-resolve"] += 1
        for name in sorted(alert.down):
            stretch = self._ledger.find_stretch(name, alert.at)
            if stretch is None or stretch.end <= soon or stretch.subject.kind == "call":
                continue
            if record.find_next_pause(name, alert.at) <= resolve.at:
                continue
            # A new alert can replace this one, and the next run may end it within the minute.
            times = resolve.at + 0.001, soon, record.allow_for_jumps(soon)
            others = [alert for at in times for alert in inbox.list_open(at)]
            chain = {name, *record.list_ancestors(name)}  # A parent's alert covers its child.
            if not any(chain & other.down for other in others):
                text = f"{stretch}: its alert was resolved at {format_time(resolve.at)}"
                self.findings.append(("early-resolve", text))

    def _check_names(self, message):
        """A message calls a subject down only if it, or an ancestor, has had trouble."""
        for name in sorted(message.down):
            self.checked["false-name"] += 1
            subject = self._record.subjects[name]
            if not (subject.takes and subject.first <= message.at) and not any(
                run.result != Result.SUCCEEDED and run.at <= message.at
                for suspect in (name, *self._record.list_ancestors(name))
                for run in self._ledger.runs[suspect]
            ):
                text = f"{name} had no trouble, but {message}"
                self.findings.append(("false-name", text))
