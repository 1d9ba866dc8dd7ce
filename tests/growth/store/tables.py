"""Which tables grow with time. Every table must be named here."""

HISTORY = {
    "executions": ["id"],
    "deferred_attempts": ["execution_id"],
    "output_chunks": ["execution_id"],
    "backfills": ["id"],
    "tallies": [],
    "audit": ["id"],
    "incidents": ["id"],
    "incident_subjects": ["incident_id"],
    "notices": ["incident_id"],
    "deliveries": ["id"],
    "reports": ["id"],
    "report_bodies": ["id"],
    "transitions": ["id"],
    "outages": [],
    "reliability_days": [],
    "reliability_incidents": ["id"],
    "reliability_labels": ["id"],
}
"""The tables that ``Installation.age_to`` fills, and their ids that begin with a time."""

NOT_AGED = {
    "filled by test_leftovers.py": "requests",
    "rows of an execution, read and deleted by its id": "trigger_bodies",
    "filled by test_old_jobs.py": "jobs job_tags health",
    "rows of a job, deleted with it": (
        "timers job_capabilities job_deadlines job_hooks job_parents job_windows history_marks "
        "success_gaps past_schedules past_pauses period_marks expired_undone_periods "
        "failure_handlers"
    ),
    "rows of another resource, deleted with it": (
        "number_histories "
        "monitors monitor_tags watches documents secrets runners channel_states pool_buckets "
        "pool_states owner_records reliability_digests access_people"
    ),
    "unfinished work": (
        "signals output_messages parent_waits pool_entries component_problems reliability_journal "
        "unfinished_operations job_batch_sections undone_periods retained_periods undone_warnings"
    ),
    "expired rows are deleted, whatever the retention": (
        "nodes sessions sign_in_attempts api_keys parent_results hook_refusals intended_pauses"
    ),
    "a row for each credential ever made, read only by its hash": "credential_holders",
    "a fixed set of names": "counters facts",
}
"""The names of the other tables, by reason."""
