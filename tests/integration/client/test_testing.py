"""``tocsin.testing`` gives an application's tests a real server and real signatures."""

import os
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from tests.support.delivery.listener import listening
from tests.support.delivery.refused import REFUSED
from tocsin import BadSignature, Client, TocsinError, Unreachable, verify
from tocsin.testing import sign, temporary_server

SIGNING_KEY = "whsec_" + "A" * 32


def receive(body, headers, *keys):
    return verify(SimpleNamespace(body=body, headers=headers), *keys)


@pytest.mark.slow
def test_a_temporary_server_calls_this_machine_and_signs_as_sign_does():
    with listening() as receiver, temporary_server() as client:
        with Client() as application:
            url = f"http://localhost:{receiver.port}/"
            application.jobs.put("report", on_demand=True, url=url, body={"customer": 6})
        for whole_second in (None, datetime(2020, 1, 31, 9, tzinfo=UTC)):
            run = client.jobs.trigger("report", fire_time=whole_second)
            run = client.executions.wait(run.id, timeout=60)
            ((_, sent, body),) = receiver.seen
            receiver.seen.clear()
            call = receive(body, sent)
            given = {"fire_time": run.fire_time}
            if whole_second:
                given = {"fire_time": whole_second, "period_key": call.period_key}
            signed = sign(body, job="report", execution_id=run.id, **given)
            assert receive(body, signed) == call
            for name, value in signed.items():
                if name not in {"webhook-timestamp", "webhook-signature"}:
                    assert sent[name.lower()] == value, name


@pytest.mark.slow
def test_a_temporary_server_ignores_the_developers_settings_and_leaves_nothing(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{REFUSED}")
    monkeypatch.setenv("TOCSIN_NAMESPACE", "production")
    monkeypatch.setenv("TOCSIN_DEFAULT_MAX_ATTEMPTS", "9")
    before, files = dict(os.environ), set(tmp_path.iterdir())
    with temporary_server(default_timeout="7s"):
        application = Client()
        for _ in range(101):  # One more than the default rate limit.
            job = application.jobs.put("a", on_demand=True, url=f"http://127.0.0.1:{REFUSED}/")
        assert (job.data["retry"]["max_attempts"], job.target["timeout"]) == (3, "7s")
        assert job.data["retry"]["initial"] == "1s"
    assert (dict(os.environ), set(tmp_path.iterdir())) == (before, files)
    with application, pytest.raises(Unreachable):
        application.jobs.pause("a")


@pytest.mark.slow
def test_a_server_that_cannot_start_says_why():
    with pytest.raises(TocsinError, match=r"(?i)rate.limit"), temporary_server(rate_limit="often"):
        pass


def test_sign_needs_no_server():
    time = datetime(2027, 1, 31, 9, tzinfo=UTC)
    headers = sign('{"a": "ü"}', SIGNING_KEY, fire_time=time, period_key="january", attempt=2)
    call = receive('{"a": "ü"}'.encode(), headers, SIGNING_KEY)
    assert (call.fire_time, call.period, call.period_key) == (time, time, "january")
    assert (call.attempt, call.json()) == (2, {"a": "ü"})
    assert sign(b"", SIGNING_KEY)["webhook-id"] != call.id
    with pytest.raises(BadSignature):
        receive(b"{}", headers, SIGNING_KEY)


@pytest.mark.parametrize(
    ("time", "header"),
    [
        ("2027-01-31T09:00:00+00:00", "2027-01-31T09:00:00Z"),
        ("2027-01-31T10:00:00+01:00", "2027-01-31T09:00:00Z"),
        ("2027-01-31T09:00:00.000999+00:00", "2027-01-31T09:00:00Z"),
        ("2027-01-31T09:00:00.001+00:00", "2027-01-31T09:00:00.001Z"),
        ("2027-01-31T09:00:00.500+00:00", "2027-01-31T09:00:00.500Z"),
    ],
)
def test_sign_omits_zero_milliseconds_as_the_server_does(time, header):
    headers = sign(b"", SIGNING_KEY, fire_time=datetime.fromisoformat(time))
    assert (headers["Tocsin-Fire-Time"], headers["Tocsin-Period"]) == (header, header)
