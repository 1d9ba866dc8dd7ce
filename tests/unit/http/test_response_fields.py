"""Response-only fields are declared read-only, so that errors can explain them."""

from typing import Any

import pytest

from tocsin.api.jobs.schemas import JobOut
from tocsin.api.monitors.schemas import MonitorOut
from tocsin.services.jobs import schemas as jobs
from tocsin.services.monitors import schemas as monitors


@pytest.mark.parametrize(
    ("answer", "request_shape", "read_only"),
    [
        (JobOut, jobs.JobIn, jobs.READ_ONLY),
        (MonitorOut, monitors.MonitorIn, monitors.READ_ONLY),
    ],
)
def test_each_response_only_field_is_read_only(
    answer: Any, request_shape: Any, read_only: frozenset[str]
) -> None:
    assert set(answer.__annotations__) - set(request_shape.__annotations__) == read_only
