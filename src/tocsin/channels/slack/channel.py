"""The Slack bot channel: one message per incident, edited in place, with updates in its thread.

Slack does not notify users of edits, so urgent updates are thread replies that are also shown in
the channel. If an update was shown in the channel, the recovery is shown there too.
"""

from collections.abc import Mapping
from hashlib import blake2b
from typing import Final

import msgspec
from msgspec.structs import replace

from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.settings import SettingValues, daily_summary_setting
from tocsin.channels.slack.api import MESSAGE_GONE, MessageRef, SlackApi, slack_timestamp
from tocsin.channels.slack.errors import SlackError
from tocsin.channels.slack.message import (
    brief_message,
    error_details_reply,
    follow_up_message,
    incident_message,
    thread_update_reply,
)
from tocsin.channels.slack.settings import API_URL, CHANNEL, MENTION, TOKEN, SlackKind
from tocsin.channels.slack.text import Message, parse_mention
from tocsin.channels.style import needs_attention
from tocsin.domain.alerts.incident import Incident, Subject
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import DAY, MINUTE

NOT_EDITABLE: Final = frozenset({"cant_update_message", "edit_window_closed"})
"""Error codes for a message that exists but can no longer be edited."""
_NO_REPLIES: Final = frozenset(
    {
        "cannot_reply_to_message",
        "restricted_action_non_threadable_channel",
        "restricted_action_thread_locked",
    }
)


class ThreadState(msgspec.Struct, frozen=True, kw_only=True):
    """The state of an incident's Slack thread, saved as JSON between notifications."""

    channel: str
    ts: str
    last: str
    """The timestamp of the newest reply, or of the parent message."""
    key: str = ""
    """The key of the last notification sent. Its details reply may still be missing."""
    subjects: Mapping[str, int] = msgspec.field(default_factory=dict)
    """The failure count last posted for each job or monitor; 0 after a recovery."""
    count: int = 0
    """The number of affected jobs and monitors, including those that were not listed."""
    details_posted: bool = msgspec.field(default=False, name="whole")
    """Whether the details are in the thread."""
    acknowledged: bool = False
    closed: bool = False
    broadcast: bool = msgspec.field(default=False, name="aloud")
    """Whether a reply was broadcast to the channel since the incident opened."""

    @classmethod
    def from_json(cls, reference: str | None) -> ThreadState | None:
        """Parse a saved thread state; return ``None`` if it is missing or in another format."""
        try:
            return msgspec.json.decode(reference or "", type=cls)
        except msgspec.DecodeError:
            return None

    def to_json(self) -> str:
        """Serialise the state as JSON."""
        return msgspec.json.encode(self).decode()


class SlackChannel:
    """Posts incidents to one Slack channel."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._api = SlackApi(values, transport)
        self._channel = values.text("channel")
        self._mention = parse_mention(values.text("mention"))

    async def notify(self, notice: Notification) -> str | None:
        """Post or update an incident's Slack message, and return the thread state to save.

        A retry first searches for an earlier post, to avoid a duplicate.
        """
        if notice.ends_combined:
            return notice.reference
        message = incident_message(notice, self._mention)
        if notice.is_test_or_report:
            after = slack_timestamp(notice.at - DAY)
            if not (
                notice.repeated and await self._api.find(self._channel, key=notice.key, after=after)
            ):
                await self._api.post(self._channel, message, key=notice.key)
            return None
        thread = ThreadState.from_json(notice.reference)
        try:
            if thread is not None:
                try:
                    thread = await self._update_thread(notice, thread, message)
                except SlackError as rejected:
                    if rejected.code not in MESSAGE_GONE:
                        raise
                    thread = None
            if thread is None:
                thread = await self._start_thread(notice, message)
            if not thread.details_posted and (more := error_details_reply(notice)) is not None:
                thread = await self._post_reply(notice, thread, more, part="details")
            return replace(thread, details_posted=True).to_json()
        except NotificationError as failure:
            failure.reference = failure.reference or (thread.to_json() if thread else None)
            raise

    async def _start_thread(self, notice: Notification, message: Message) -> ThreadState:
        incident = notice.incident
        if notice.repeated or notice.notification_type is not NotificationType.OPENED:
            # This or a superseded notice may have posted it and lost the response.
            after = slack_timestamp(incident.opened_at - MINUTE)
            found = await self._api.find(self._channel, key=incident.id, after=after)
            if found is not None:
                thread = ThreadState(channel=found.channel, ts=found.ts, last=found.ts)
                previous = (
                    _mark_sent(thread, notice) if found.is_for_notification(notice.key) else thread
                )
                return await self._update_thread(notice, previous, message)
        posted = await self._api.post(self._channel, message, key=incident.id, notice=notice.key)
        return _mark_sent(ThreadState(channel=posted.channel, ts=posted.ts, last=posted.ts), notice)

    async def _update_thread(
        self, notice: Notification, thread: ThreadState, message: Message
    ) -> ThreadState:
        """Edit the parent message and post the changes in its thread."""
        incident = notice.incident
        posted = MessageRef(channel=thread.channel, ts=thread.ts)
        try:
            await self._api.edit(posted, message)
        except SlackError as rejected:
            if rejected.code not in NOT_EDITABLE:
                raise
            thread = replace(thread, broadcast=True)
        if thread.key == notice.key:
            return thread
        changed, joined, counts = _diff_incident_subjects(incident, thread)
        broadcast = needs_attention(notice)
        reply: Message | None
        if broadcast:
            reply = follow_up_message(notice, self._mention)
        elif notice.is_recovery:
            reply, broadcast = brief_message(notice), True
        elif not incident.open and thread.closed:
            reply = None
        else:
            reply = thread_update_reply(
                notice, changed, joined, acknowledged=not thread.acknowledged
            )
            broadcast = thread.broadcast and not incident.open
        if reply is not None:
            thread = await self._post_reply(notice, thread, reply, broadcast=broadcast)
        broadcast = incident.open and (thread.broadcast or broadcast)
        return replace(_mark_sent(thread, notice), subjects=counts, broadcast=broadcast)

    async def _post_reply(
        self,
        notice: Notification,
        thread: ThreadState,
        message: Message,
        *,
        broadcast: bool = False,
        part: str = "",
    ) -> ThreadState:
        """Post a reply in a Slack thread; ``broadcast`` also shows it in the channel."""
        key = f"{notice.key}{part}"
        posted = None
        if notice.repeated:
            posted = await self._api.find(
                thread.channel, key=key, after=thread.last, thread=thread.ts
            )
        if posted is None:
            try:
                posted = await self._api.post(
                    thread.channel, message, key=key, thread=thread.ts, broadcast=broadcast
                )
            except SlackError as rejected:
                if rejected.code not in _NO_REPLIES:
                    raise
                if broadcast:
                    await self._api.post(thread.channel, message, key=key)
                return thread
        return replace(thread, last=posted.ts)


class Slack(SlackKind):
    """Posts to Slack with a bot token."""

    name = "slack"
    title = "Slack"
    channel_class = SlackChannel
    settings = (TOKEN, CHANNEL, MENTION, API_URL, daily_summary_setting(name))


def _mark_sent(thread: ThreadState, notice: Notification) -> ThreadState:
    incident = notice.incident
    return replace(
        thread,
        key=notice.key,
        subjects={
            _subject_key(subject): _get_failure_count(subject) for subject in incident.subjects
        },
        count=incident.subject_count,
        acknowledged=incident.acknowledged_at is not None,
        closed=not incident.open,
    )


def _diff_incident_subjects(
    incident: Incident, thread: ThreadState
) -> tuple[list[Subject], list[Subject], dict[str, int]]:
    """Compare an incident's jobs and monitors with those last posted in its Slack thread.

    Returns the changed ones, the newly affected ones, and the failure counts to save.
    """
    changed, joined, counts = [], [], {}
    for subject in incident.subjects:
        count, previous = _get_failure_count(subject), thread.subjects.get(_subject_key(subject))
        if previous is None:
            # In a large incident, unlisted subjects become listed as others recover.
            if incident.subject_count > thread.count:
                joined.append(subject)
        elif _should_post_failure_count(count, previous) and not subject.set_aside:
            changed.append(subject)
        else:
            count = previous
        counts[_subject_key(subject)] = count
    return changed, joined, counts


def _subject_key(subject: Subject) -> str:
    """Return a short hash of the id of a job or monitor in an incident."""
    return blake2b(subject.id.encode("utf-8", "replace"), digest_size=4).hexdigest()


def _get_failure_count(subject: Subject) -> int:
    return subject.count if subject.recovered_at is None else 0


def _should_post_failure_count(count: int, previous: int) -> bool:
    """Return whether a job's or monitor's new failure count should be posted in the thread.

    It is posted if it dropped or reached 1, 2, 3, 5, 10, 20 and so on. Every reply notifies the
    people mentioned, so a job that fails every minute must not cause a reply every minute.
    """
    if count < previous:
        return True
    steps = (digit * 10**power for power in range(9) for digit in (1, 2, 3, 5))
    return any(previous < step <= count for step in steps)
