"""What one channel has been told."""

from tests.simulation.alerts.stretches.record import Kind
from tests.support.stories.clock import MINUTE


class Inbox:
    def __init__(self, record, channel):
        self.channel = channel
        self.messages = [message for message in record.messages if message.channel == channel]
        self.alerts = [message for message in self.messages if message.kind == Kind.ALERT]
        """Alerts and recoveries, which alone count as naming a subject."""

    def find_naming(self, stretch, since=0):
        """Return the first message that names a stretch, or its part ``since`` a time.

        A late recovery of the previous stretch does not name this one.
        """
        name = stretch.subject.name
        for message in self.alerts:
            if name in message.down and message.at >= max(stretch.start, since) - 1:
                return message
            if name in message.recovered and message.at >= stretch.end:
                return message
        return None

    def find_last(self, name, at):
        """Return the last alert or recovery that named a subject before a time."""
        earlier = [message for message in self.alerts if message.at < at and name in message.names]
        return earlier[-1] if earlier else None

    def list_named(self, incident, at):
        """Return the subjects that an incident's messages have named by a time."""
        messages = [found for found in self.alerts if found.incident == incident and found.at <= at]
        return set().union(*(message.names for message in messages))

    def list_open(self, at):
        """Return the last message of each incident, or pager's alert, that seems open at a time."""
        last = {}
        for message in self.messages:
            if message.at >= at:
                break
            if message.kind == Kind.ALERT:
                last[message.key or message.incident] = message
            elif message.kind == Kind.RESOLVE or message.title.startswith("Closed"):
                last.pop(message.key or message.incident, None)
        return [
            message
            for message in last.values()
            if message.down or message.key or "still down" in message.title
        ]

    def may_be_in_gap(self, since, until):
        """Whether a subject can have joined an announced incident, or reopened one, in a span."""
        if self.list_open(since - 10 * MINUTE):
            return True
        return any(since - 10 * MINUTE <= message.at < until for message in self.alerts)
