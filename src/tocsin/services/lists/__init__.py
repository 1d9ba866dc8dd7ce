"""Requests that pause, resume, update or delete a list of jobs or monitors.

Each entry is changed as by a request of its own, with the same checks, warnings and audit entry,
and fails alone. Whoever sends a list has not looked at every entry, so without ``force`` a list
also overrides no earlier decision: it replaces no pause, ends none that an import, a file or a
rule has begun, and deletes no job with undone work.
"""
