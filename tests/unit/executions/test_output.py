"""What is read from a run's output, and how much of it is kept."""

import pytest

from tocsin.domain.executions.error_line import summary_line
from tocsin.domain.executions.keywords import Keywords
from tocsin.domain.executions.output import OutputShare
from tocsin.domain.executions.terminal_output import plain_text


@pytest.mark.parametrize(
    ("output", "error"), [(b"fine", None), (b"an ERROR", 'the output contains "ERROR"')]
)
def test_failure_keywords_alone_require_no_success_keyword(output, error):
    assert Keywords(failure=("ERROR",)).check(output, "output") == error


@pytest.mark.parametrize(("runners", "kibibytes"), [(2, 1_024), (8, 1_024), (16, 512)])
def test_more_than_eight_runners_divide_their_limits(runners, kibibytes):
    assert sum(OutputShare(prefix="", writers=runners, size_before=0).kept) == kibibytes * 1_024


def test_a_traceback_without_frames_is_summarized_by_its_last_line():
    assert summary_line("Traceback (most recent call last):\n...\nKeyError: 1") == "KeyError: 1"


def test_several_progress_bars_keep_their_last_states():
    assert plain_text("pull\na 1%\nb 1%\n\x1b[2Aa 9%\nb 9%\n") == "pull\na 9%\nb 9%\n"
