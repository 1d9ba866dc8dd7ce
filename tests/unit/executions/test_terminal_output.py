"""Output as a terminal would show it. The web UI is tested with the same cases."""

import json
from pathlib import Path

import pytest

from tocsin.domain.executions.terminal_output import plain_text

CASES = Path(__file__).parents[3] / "ui/src/execution/terminal.test.json"


@pytest.mark.parametrize(("output", "shown"), json.loads(CASES.read_text()))
def test_terminal_output_is_converted_to_plain_text(output, shown):
    assert plain_text(output) == shown
