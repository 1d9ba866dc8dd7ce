"""Alerting: detect failing jobs and monitors, and decide whom to notify and when.

- ``job_signals``, ``monitor_signals``: build signals (health change events)
- ``job_deadlines``, ``overdue_jobs``: by when a job must succeed, and what is overdue
- ``grouping``: opens, extends and closes incidents in response to signals
- ``rules_and_silences``: rules, silences and routing
- ``incident_lifecycle``: reminders, escalation, acknowledgement and expiry
- ``due_notifications``: compares an incident with the last message that each channel received
- ``channel_rate_limit``, ``incident_digest``: rate limits, and summary messages for a backlog
- ``incident``, ``notification``: the data that channels render
"""
