"""Alerting: detect failing jobs and monitors, and decide whom to notify and when.

A *subject* is a job, a monitor or a component such as a runner. A *signal* says that a subject has
gone down or recovered. Signals open, extend and close *incidents*, each of which has one cause and
one or more subjects. A namespace's *policy* consists of its rules, silences and channels. The
*outbox* has one entry for each incident and channel, with what that channel last received and what
it is to receive next. A *combined* message is about many incidents. The *sweep* is a periodic
search for subjects that are down or overdue but have no incident.

For example, three jobs that call one host fail within a minute. The first signal opens an incident,
and ``reconcile_outbox`` queues an alert for each channel. The other two have the same cause, so
``apply_signals`` adds them to that incident, and the channels get an update. When the last of the
three has succeeded again, the incident closes, and each channel that received the alert gets the
recovery.

What must stay true:

- Messages are derived from state: every write of an incident queues what each channel has not yet
  received. If events triggered messages, each overlooked event would be a lost alert.
- Who must hear of a subject is derived too, by ``decide_announcement``. An incident only caches
  the result.
- An incident has one audience: a subject joins only with its very channels and rule, and leaves
  when it has a new problem. Otherwise it would inherit an acknowledgement or another team's pager.
- Open incidents are reviewed hourly, and after a change of rules, silences or channels.
- One function decides which of a job's runs are overdue, so opening and closing an incident cannot
  disagree. It derives deadlines from the executions, because storing them would cost a write per
  fire.
- A message is recorded before it is sent. If sending a recovery times out, Tocsin assumes that it
  arrived, so the next failure gets a new alert.
- Flapping delays the recovery message. Delaying the next alert instead would leave a false
  all-clear as the last message.
- Rate limits are stored, so they hold across nodes and restarts. They are those of the strictest
  services, Telegram and Teams.
- Notifications are combined in the outbox. Merging their incidents would make unrelated subjects
  share an acknowledgement.
- Rules and silences are indexed by a literal part of each pattern (``selectors``), because a
  transaction cannot try 200,000 patterns.

The parts are, in the order in which a failure passes them:

- ``detection``: builds signals from runs, deadlines and the safety net
- ``policy``: rules, silences and routing
- ``grouping``: opens, extends and closes incidents in response to signals
- ``announcements``: whether and when people hear of each subject
- ``incident_review``: reminders, escalation and expiry
- ``outbox``: compares an incident with the last message that each channel received
- ``summaries``: status boards and the daily summary

They share ``incident`` and ``notification``, which channels render, and ``kinds``, which declares
how each type of alert joins an incident, closes and is summarized.
"""
