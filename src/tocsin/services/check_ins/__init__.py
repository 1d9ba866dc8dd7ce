"""Turns the check-ins of Sentry's SDKs into ordinary monitors and reports.

An application that has such an SDK sends a check-in when a scheduled task starts, and one when it
ends. The first usually has the task's schedule, so its monitor needs no set-up. Unlike a source,
the application sends no list of its tasks: one that has never run is unknown, and one that was
removed misses its runs.
"""
