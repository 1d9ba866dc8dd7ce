"""Names of the other schedulers whose APIs Tocsin emulates, as used in settings and URLs."""

NAMES = ("distributed-scheduler", "job-scheduler", "scheduled-db", "task-scheduler")

ROOT = "/compat/"
"""The URL prefix of all emulated scheduler APIs."""
