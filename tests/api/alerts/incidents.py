"""Open an incident through the API."""

from typing import Any

from tests.api.harness import Api
from tests.support.build import HOUR


async def fail(api: Api, name: str, **fields: Any) -> dict[str, Any]:
    """A job that fails, and so opens an incident."""
    job = await api.create(name=name, retry={"max_attempts": 1}, **fields)
    await api.ask("POST", f"/api/v1/jobs/{name}/trigger", status=202)
    await api.run(ok=False)
    # Long enough for the next one not to join.
    api.clock.now += 7 * HOUR
    return job
