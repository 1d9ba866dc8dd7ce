"""The requests in which ``tocsin jobs import`` sends its lines."""

import pytest

from tests.support.delivery.refused import REFUSED
from tests.unit.cli.fake_api import Answer, api_fixture, problem
from tocsin.cli.main import run

api = api_fixture


@pytest.fixture
def file(tmp_path):
    (path := tmp_path / "jobs.ndjson").write_text("")
    return path


def test_it_outlasts_a_rate_limit(api, file):
    file.write_text("{}\n")
    limited = Answer({}, 429, headers={"Retry-After": "0"})
    done = Answer('{"line":1,"status":201}\n{"complete":true}\n', 200, "application/x-ndjson")
    api.on("POST", "/jobs:batch", *[limited] * 20, done)
    assert api.tocsin("jobs", "import", str(file)) == 0


def test_an_empty_file_shows_a_wrong_key(api, file):
    api.on("POST", "/jobs:batch", problem(401, "Unauthorized"))
    assert api.tocsin("jobs", "import", str(file)) == 6


def test_without_a_server_nothing_may_be_stored(file, capsys):
    assert run(["jobs", "import", str(file), "--server", f"http://127.0.0.1:{REFUSED}"]) == 3
    errors = capsys.readouterr().err
    assert ("Is `tocsin serve` running" in errors, "may be stored" in errors) == (True, False)
