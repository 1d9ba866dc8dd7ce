"""A successful execution, for tests of the evidence checks."""

from tests.chaos.engine.evidence import OneShot
from tests.support.processes.process import Row

FIRE = 1_800_000_000_000
ID = f"{FIRE:012x}"[:8] + "-" + f"{FIRE:012x}"[8:] + "-8000-8000-000000000001"
JOB = OneShot(name="once", fire_time=FIRE, url="http://127.0.0.1:9/ok")
ANSWERED = {"number": 1, "http_status": 200, "error_kind": None}
ROW = Row(
    id=ID,
    job_id="job",
    job_name="once",
    fire_time=FIRE,
    due=FIRE,
    available_at=None,
    state="succeeded",
    reason=None,
    owner="first",
    skipped_until=None,
    skipped_count=None,
    attempts=[ANSWERED],
)
SECOND = {**ANSWERED, "number": 2}
