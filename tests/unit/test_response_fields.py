"""What answers hold and requests must not is known as such, so that its message says why."""

from typing import Any

import pytest

from tocsin.api.jobs.schemas import JobOut
from tocsin.api.monitors.schemas import MonitorOut
from tocsin.services.jobs import schemas as jobs
from tocsin.services.monitors import schemas as monitors


@pytest.mark.parametrize(
    ("answer", "request_shape", "read_only"),
    [
        (JobOut, jobs.JobIn, jobs.READ_ONLY | jobs.ECHOED),
        (MonitorOut, monitors.MonitorIn, monitors.READ_ONLY),
    ],
)
def test_each_field_that_only_answers_have_is_read_only(
    answer: Any, request_shape: Any, read_only: frozenset[str]
) -> None:
    assert set(answer.__annotations__) - set(request_shape.__annotations__) == read_only
