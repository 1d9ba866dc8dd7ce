"""The SQL store for both dialects: one class for each protocol of ``store.port``.

- ``store``: the combined class
- ``jobs``: uses new_jobs, job_batches, job_views, job_list, requests, rewind
- ``executions``: uses execution_list, execution_buckets, live
- ``claims``: uses claim, results, claimed_rows, outcomes
- ``access``: uses audit
- ``maintenance``: uses history, success_gaps, stats, counters
- ``base``: the base class and transaction decorators
- ``statements``: the interface for dialect-specific per-fire and bulk statements
- ``job_cache``: definitions, decoded once per version
"""
