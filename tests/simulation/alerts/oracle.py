"""The guarantee of alerts.md, checked against what a user configured, did and received."""

from collections import Counter, defaultdict
from contextlib import contextmanager
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from math import inf

from tests.simulation.alerts.receivers import Message
from tests.support.stories.clock import MINUTE, from_rfc3339, now

# The stated limits, in seconds.
AT_ONCE = 2.5
"""Polling, and the channel's response time."""
SWEEP = 30
JOIN = 60
TAKEOVER = 10
COMBINED_INTERVAL = 15
DETECT = SWEEP + 5
NOTIFY = DETECT + JOIN
"""The longest time in any case. ``_check_alert`` applies the shorter ones."""
UNRELATED = 30
RETRY = 90
FALLBACK = 150
RECOVERY = 10 * MINUTE
MESSAGES_PER_MINUTE = 20

COMPONENT = ("runner/", "runner ", "backfill/", "backfill ")
"""How the subjects begin that tests/simulation/components and backfills.py check."""
OUTAGE = ("outage/", "outage ")
UNDONE = ("undone/", "undone ")
"""How the warning begins that a job has lost work without an incident."""
UNDELIVERABLE = "tocsin_incidents_undeliverable"


def matches(document, subject):
    when = document.get("when", {})
    return (
        subject.kind in when.get("kinds", [subject.kind])
        and ("names" not in when or any(fnmatchcase(subject.name, one) for one in when["names"]))
        and ("tags" not in when or not set(when["tags"]).isdisjoint(subject.definition["tags"]))
    )


def in_force(silence):
    if "recurring" in silence:
        minutes = int(silence["recurring"]["cron"].split()[0].removeprefix("*/"))
        return now() % (minutes * MINUTE) <= silence["duration"]
    return from_rfc3339(silence["starts_at"]) <= now() <= from_rfc3339(silence["ends_at"])


@dataclass
class Namespace:
    """What the user configured, by name."""

    name: str
    subjects: dict = field(default_factory=dict)
    channels: dict = field(default_factory=dict)
    rules: dict = field(default_factory=dict)
    silences: dict = field(default_factory=dict)
    edited_at: dict = field(default_factory=lambda: {"rules": -inf})
    wants_recoveries: bool = True
    open_incidents: set = field(default_factory=set)

    def rule(self, subject):
        return next((one for _, one in sorted(self.rules.items()) if matches(one, subject)), {})

    def is_silenced(self, subject, rule):
        return any(
            matches(silence, subject)
            and in_force(silence)
            and not (silence.get("passes") and rule.get("severity") == "critical")
            for silence in self.silences.values()
        )


class Oracle:
    def __init__(self, namespaces, caps, log):
        self.violations = {}
        """The first violation of each kind."""
        self.checked = Counter()
        """How often each requirement applied, to show that no check is vacuous."""
        self._namespaces = namespaces
        self._caps = caps
        self._log = log
        self._restarted_at = -inf
        self._hanging_requests = 0
        self._delays = {}
        """The delay that the user configured, by subject and channel."""
        self._unmet = {}
        self._previously_unmet = {}
        self._down = {}
        self._down_counts = Counter()

    def violated(self, kind, text):
        if kind not in self.violations:
            self.violations[kind] = f"at {now():.0f} s {text}"
            self._log("VIOLATION", kind, text)

    def restart_timers(self):
        """The limits hold while a node is running."""
        self._unmet = {}
        self._restarted_at = now()

    @contextmanager
    def request_in_progress(self):
        self._hanging_requests += 1
        try:
            yield
        finally:
            self._hanging_requests -= 1

    def _require(self, kind, about, met, within):
        self.checked[kind] += 1
        if not met:
            since = self._unmet[kind, about] = self._previously_unmet.get((kind, about), now())
            if now() - since > within:
                self.violated(kind, f"{about}, since {since:.0f} s")

    def check_request(self, namespace, channel, messages):
        """Restraint, for a request that a channel accepted."""
        recent = channel.accepted_at[-MESSAGES_PER_MINUTE - 1 :]
        if len(recent) > MESSAGES_PER_MINUTE and now() - recent[0] < MINUTE - 1:
            self.violated("flood", f"{channel} got {len(recent)} messages in a minute")
        for message in messages:
            for name in sorted(message.down & namespace.subjects.keys()):
                namespace.subjects[name].notified = True
                self._check_not_healthy(namespace.subjects[name], channel)
            for other in self._namespaces:
                if other is not namespace and message.down & other.subjects.keys():
                    self.violated("wrong namespace", f"{channel} got {message}")

    def check_delay(self, namespace, channel, messages, known):
        """Only a subject that joins an incident ``known`` to the channel may have waited."""
        if len(messages) == self._caps.get("incidents per combined message"):
            self.checked["limit of incidents per combined message"] += 1
        for message in messages:
            if len(message.down) == self._caps.get("subjects per incident"):
                self.checked["limit of subjects per incident"] += 1
            if message.incident[:36] in known or message.names_known:
                continue
            for name in sorted(message.down & namespace.subjects.keys()):
                about = namespace.subjects[name], channel
                since = self._unmet.pop(("not at once", about), inf)
                if now() - since > self._delays.get(about, 0) + self._at_once(namespace, channel):
                    self.violated("not at once", f"{about}, since {since:.0f} s")

    def _at_once(self, namespace, channel):
        """Return the time for a message, which the rate limits of a busy channel extend."""
        recent = sum(now() - at < MINUTE + UNRELATED for at in channel.requested_at[-12:])
        if recent and recent + self._down_counts[namespace.name] > 12:
            return AT_ONCE + UNRELATED + self._excess(namespace)
        shared = namespace.channels.values() if "channels in parallel" in self._caps else [channel]
        return AT_ONCE + sum(now() - at < 15 for one in shared for at in one.requested_at[-20:]) / 2

    def _fallback_time(self, namespace, channels):
        """Return the time to try each channel in turn, if all errors are permanent."""
        may_join = any(channel.open_incidents for channel in channels)
        return JOIN * may_join + sum(self._at_once(namespace, channel) for channel in channels)

    def _excess(self, namespace):
        """Return the time for further combined messages, if one cannot hold all incidents."""
        size = self._caps.get("incidents per combined message", 5_000)
        return (len(namespace.subjects) - 1) // size * (COMBINED_INTERVAL + 1)

    def _awaits_timer(self, subject, rule):
        """Whether the manual still allows time to notice that a subject is down."""
        if now() - self._restarted_at < TAKEOVER:
            return True
        overdue_job = subject.kind == "job" and not subject.has_failed(rule)
        new_rule = self._down[subject] - subject.namespace.edited_at["rules"] < SWEEP
        return (overdue_job or new_rule) and now() - self._down[subject] < SWEEP

    def _check_alert(self, kind, about, rule, *, shown, after=0):
        subject, channel = about
        longest = after + DETECT + channel.join_time + self._excess(subject.namespace)
        self._require(kind, about, shown, longest)
        if self._awaits_timer(subject, rule):
            return
        self._change_delay(about, after)
        within = after
        if not shown:
            within += self._at_once(subject.namespace, channel)
            within += channel.join_time * bool(channel.open_incidents)
        self._require("not at once", about, shown, within)

    def _change_delay(self, about, delay):
        """An edit that shortens the delay cannot make a message due before the edit."""
        previous, self._delays[about] = self._delays.get(about, 0), delay
        key = "not at once", about
        if delay < previous and (since := self._previously_unmet.get(key)) is not None:
            self._previously_unmet[key] = max(since, min(since + previous, now()) - delay)

    def _check_not_healthy(self, subject, where):
        self.checked["false alert"] += 1
        if now() - subject.healthy_since > NOTIFY:
            self.violated("false alert", f"{subject} is healthy, but down in {where}")

    def _check_has_lost_work(self, job):
        """Only a run that went wrong, or an outage of Tocsin, can leave work undone."""
        if job.healthy_since == self._restarted_at == -inf:
            self.violated("false alert", f"{job} has always been healthy, but has undone work")

    def has_new_deadline(self, namespace, since):
        """Whether a subject's time for detection has run out since an instant."""
        return any(
            subject.namespace is namespace and since <= down_at + DETECT < now()
            for subject, down_at in self._down.items()
        )

    def check_incidents(self, namespace, incidents):
        """Detection, for the open incidents that the API lists."""
        messages = [Message.of(incident) for incident in incidents]
        namespace.open_incidents = {message.incident for message in messages}
        named = set().union(*(message.down for message in messages))
        for name in sorted(named):
            if name.startswith(UNDONE):
                self._check_has_lost_work(namespace.subjects[name.removeprefix("undone/")])
            elif name.startswith(OUTAGE):
                if self._restarted_at == -inf:
                    self.violated("false alert", "Tocsin has always been up, but reports an outage")
            elif not name.startswith(COMPONENT):
                self._check_not_healthy(namespace.subjects[name], "an open incident")
        down = [
            subject
            for subject, since in self._down.items()
            if subject.namespace is namespace
            and now() - since > DETECT
            and subject.is_down(namespace.rule(subject))
        ]
        self.checked["not detected"] += len(down)
        missing = [subject for subject in down if subject.name not in named]
        if len(missing) > sum(message.unnamed for message in messages):
            self.violated("not detected", f"{missing[:5]}, since {self._down[missing[0]]:.0f} s")

    async def check_channels(self, read_metric):
        """Notification. Called every few seconds."""
        self._previously_unmet, self._unmet = self._unmet, {}
        if self._hanging_requests >= self._caps.get("channels in parallel", 200):
            self._previously_unmet = {}  # The node cannot send until a request times out.
        previously_down, self._down = self._down, {}
        for namespace in self._namespaces:
            alerts = []
            for subject in namespace.subjects.values():
                rule = namespace.rule(subject)
                is_silenced = subject.is_quiet(rule, namespace.is_silenced(subject, rule))
                if not subject.is_down(rule):
                    continue
                self._down[subject] = previously_down.get(subject, now())
                names = subject.definition.get("channels", rule.get("channels"))
                if names == []:
                    subject.notified = True
                elif subject.acknowledged_until < now() and not is_silenced:
                    alerts.append((subject, rule, names))
            # A count of unnamed subjects stands for those that have been down the longest.
            alerts.sort(key=lambda alert: self._down[alert[0]])
            self._down_counts[namespace.name] = len(alerts)
            if self._check_namespace(namespace, alerts):
                within = NOTIFY + FALLBACK * len(namespace.channels)
                since = self._previously_unmet.get(("no warning", namespace.name), now())
                due = now() - since > within and "no warning" not in self.violations
                warned = due and await read_metric(UNDELIVERABLE) > 0
                self._require("no warning", namespace.name, warned, within)

    def _check_recoveries(self, namespace, channel):
        if not namespace.wants_recoveries:
            return
        backlog = 15 * len(namespace.subjects)
        for message in channel.incidents.values():
            if message.down and not message.is_combined and not message.unnamed:
                over = message.incident not in namespace.open_incidents and all(
                    namespace.subjects[name].healthy_since < now()
                    for name in message.down - {"tocsin"}
                    if not name.startswith(COMPONENT + OUTAGE + UNDONE)
                )
                # A pager cannot tell a combined message, which lasts as long as any incident in it.
                over &= channel.kind == "webhook" or not namespace.open_incidents
                about = (channel, message.incident[-6:])
                self._require("never resolved", about, not over, RECOVERY + NOTIFY + backlog)

    def _check_namespace(self, namespace, alerts):
        """Return whether there is an alert that no channel can take."""
        enabled = [channel for channel in namespace.channels.values() if channel.enabled]
        working = [one for one in enabled if not one.error and now() - one.repaired_at > RETRY]
        shown = {channel: channel.alerting() for channel in enabled}
        counted, excess = defaultdict(set), self._excess(namespace)

        def shows(channel, subject):
            names, unnamed = shown[channel]
            if subject.name not in names and len(counted[channel]) < unnamed:
                counted[channel].add(subject)
            return subject.name in names or subject in counted[channel]

        for channel in working:
            self._check_recoveries(namespace, channel)
        undeliverable = False
        for subject, rule, names in alerts:
            own = [one for one in enabled if one.name in (names or ())]
            own = own or [one for one in enabled if one.default]
            escalation = rule.get("escalate", {"channels": ()})
            for channel in working:
                about = (subject, channel)
                if channel in own:
                    self._check_alert("not notified", about, rule, shown=shows(channel, subject))
                    if subject.name.startswith("unrelated"):
                        met = subject.notified or subject.name in shown[channel][0]
                        self._require("delayed by a storm", about, met, UNRELATED + excess)
                elif channel.name in escalation["channels"]:
                    met, after = shows(channel, subject), escalation["after"]
                    self._check_alert("not escalated", about, rule, shown=met, after=after)
            if any(not channel.error for channel in own):
                continue
            anywhere = any(shows(channel, subject) for channel in enabled)
            if working:
                failing = len(enabled) - len(working)
                about = (subject, failing)
                self._require("no fallback", about, anywhere, NOTIFY + failing * FALLBACK + excess)
                revoked = all(one in working or one.is_revoked for one in enabled)
                if revoked and not self._awaits_timer(subject, rule):
                    within = 0 if anywhere else self._fallback_time(namespace, enabled)
                    self._require("no fallback at once", (subject, *enabled), anywhere, within)
            elif all(channel.error for channel in enabled):
                undeliverable |= not anywhere and not subject.notified
        return undeliverable
