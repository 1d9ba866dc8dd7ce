"""Backfills: running a job's past periods, one at a time."""
