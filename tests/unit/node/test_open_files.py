"""The division of the open file limit."""

import pytest

from tocsin.node import open_files
from tocsin.node.settings import Settings


@pytest.mark.parametrize(("limit", "calls"), [(256, 160), (1_024, 832), (2_048, 1_000)])
def test_calls_are_limited_to_the_files_that_the_api_leaves(limit, calls, monkeypatch):
    monkeypatch.setattr(open_files, "raise_open_file_limit", lambda: limit)
    settings = open_files.fit_to_open_files(Settings())
    assert settings.max_in_flight == calls <= open_files.files_for_calls()
