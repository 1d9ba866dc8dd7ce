"""Alerting: detect failing jobs and monitors, and decide whom to notify and when.

- ``job_signals``, ``monitor_signals``: build signals (health change events)
- ``job_deadlines``, ``job_problems``: by when a job must succeed, and what is overdue
- ``grouping``: opens, extends and closes incidents in response to signals
- ``policy``: rules, silences and routing
- ``lifecycle``: reminders, escalation, acknowledgement and expiry
- ``reconcile``: compares an incident with the last message that each channel received
- ``throttle``, ``digest``: channel rate limits, and summary messages for a backlog
- ``incident``, ``notification``: the data that channels render
"""
