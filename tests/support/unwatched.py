"""A store without monitors, alerts and deferred attempts, for tests of other things."""


class Unwatched:
    """What the engine asks a store of monitors and alerts, where there are none."""

    def set_dependency_listener(self, listener):
        return None

    async def list_children(self, parent_id, *, limit):
        return []

    async def check_dependencies(self, *, now):
        return False

    async def record_availability(self, now, *, gap):
        return None

    async def rewind_monitors(self, change, *, after, now):
        return None

    async def next_monitor_check(self):
        return None

    async def refresh_policies(self):
        return {}

    async def record_overruns(self, found):
        return None

    async def set_job_aside(self, job_id, *, now):
        return None

    async def reconcile_alerts(self, now, *, full):
        return None

    async def next_alert_due(self, now):
        return None

    async def next_message_due(self):
        return None

    async def purge_reports(self, *, after, now, keep, limit=1_000):
        return None

    async def purge_incidents(self, *, before, limit=1_000):
        return 0

    async def check_run_timeouts(self, *, now, limit):
        return []

    async def list_due_backfills(self, now):
        return []

    async def delete_run_history(self, *, before, limit):
        return 0

    async def successes_complete_since(self, job_id):
        return 0

    async def find_deleted_successes(self, job_ids, since):
        return {}

    async def reorganize(self):
        return False

    async def begin_rollups(self, *, now):
        return None

    async def roll_up_results(self, *, before):
        return False

    async def roll_up_uptime(self, *, now, keep):
        return False

    async def roll_up_weeks(self, *, before):
        return False

    async def expire_rollups(self, *, before):
        return None
