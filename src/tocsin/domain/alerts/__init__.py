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

The main modules are:

- ``job_signals``, ``monitor_signals``: build signals
- ``job_deadlines``, ``overdue_jobs``: by when a job must succeed, and what is overdue
- ``safety_net``, ``unproven_jobs``: warnings about what has raised no alert, but has no proof
- ``kinds``: how each type of alert joins an incident, closes and is summarized
- ``grouping``: opens, extends and closes incidents in response to signals
- ``second_chance``: which subjects wait before people are notified
- ``subject_order``: which subject gives an incident its title
- ``rules_and_silences``: rules, silences and routing
- ``incident_lifecycle``: reminders, escalation, acknowledgement and expiry
- ``due_notifications``: compares an incident with the last message that each channel received
- ``channel_rate_limit``, ``combined_notification``: rate limits, and summary messages for a backlog
- ``incident``, ``notification``: the data that channels render
"""
