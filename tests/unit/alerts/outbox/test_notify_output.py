"""What a message with a run's output keeps, and which waiting message it replaces."""

import pytest

from tests.support import build
from tocsin.domain.alerts.outbox.notify_output import build_run_output, choose_replaced


@pytest.mark.parametrize(
    ("output", "text"),
    [
        (" \n", None),
        ("\nhello\n", "hello"),
        pytest.param("a." * 10_000, "a." * 10_000, id="at the limit"),
        pytest.param(
            "a." * 2_500 + "?" + "b." * 7_500,
            "a." * 2_500 + "\n[1 characters omitted]\n" + "b." * 7_500,
            id="past the limit",
        ),
    ],
)
def test_long_output_keeps_its_beginning_and_its_end(output, text):
    job = build.job("sync")
    message = build_run_output(
        build.execution(job, attempts=(build.attempt(),)), job.spec.target, output
    )
    assert (message and message.text) == text


@pytest.mark.parametrize(
    ("own", "others", "position"),
    [
        (9, 990, None),
        (10, 3, 9),
        (11, 0, 10),
        (0, 999, None),
        (0, 1_000, 999),
        (0, 1_001, 1_000),
        (2, 998, 1),
    ],
)
def test_a_full_backlog_loses_the_jobs_newest_message_or_the_newest_of_all(own, others, position):
    assert choose_replaced(["sync"] * own + ["other"] * others, "sync") == position
