"""The time zone in which a run's period has the date that its job sends."""

from contextlib import suppress
from datetime import tzinfo
from typing import TYPE_CHECKING

from tocsin.cli.common.times import load_zone
from tocsin.cli.display.output import Item
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.errors import ApiError

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def find_period_zone(client: Client, run: Item) -> tzinfo | None:
    """Return the zone of the job of a run for a date. ``None`` stands for the user's own zone."""
    if run.get("original_fire_time"):
        with suppress(ApiError, ValueError):  # The job is deleted, or its zone is unknown here.
            job = client.get(resource_path("jobs", run["job_id"]))
            return load_zone((job.get("inherited_schedule") or job["schedule"]).get("timezone"))
    return None
