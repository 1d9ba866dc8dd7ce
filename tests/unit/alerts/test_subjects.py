"""What alerts read from the definition of a job or monitor."""

import pytest

from tests.support import build
from tests.support.alerts.states import failing, signal_of, subject_info
from tests.support.build import HOUR, MINUTE, NOW, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import ADAPTER, HOURLY, hourly, minute
from tests.support.tables import table
from tocsin.domain.alerts.subjects import as_subject, job_info, monitor_info, refresh_entry
from tocsin.domain.jobs.model import DeliveryMode, JobStatus, Track
from tocsin.domain.monitors.model import MonitorSpec

ONCE = build.spec(build.at(NOW), delivery=DeliveryMode.AT_MOST_ONCE)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, False),
        ({"failures": 2}, True),
        ({"monitor_spec": MonitorSpec()}, False),
        ({"monitor_spec": MonitorSpec(misses=2)}, True),
        ({"job_spec": build.spec()}, False),
        ({"job_spec": build.spec(track=Track.LATEST)}, True),
    ],
)
def test_a_threshold_or_a_next_chance_tolerates_single_runs(fields, expected):
    assert subject_info(**fields).tolerates_runs is expected


@table(
    ("schedule", "takes_check_ins", "recovered_at", "expected"),
    {
        "the very next run has ended it": (HOURLY, False, minute(120) - 1, True),
        "the second run is too late": (HOURLY, False, minute(120), False),
        "any later recovery is too late": (HOURLY, False, minute(121), False),
        "a monitor of check-ins gets its tolerance from its application": (
            HOURLY,
            True,
            NOW,
            False,
        ),
        "less often than hourly is not frequent": (every(HOUR + 1), False, NOW, False),
        "a shorter interval is frequent too": (every(MINUTE), False, minute(1), True),
        "without a schedule there is no next run": (None, False, NOW, False),
    },
)
def test_a_frequent_monitor_could_tolerate_what_its_next_run_has_ended(
    schedule, takes_check_ins, recovered_at, expected
):
    assert (
        subject_info(
            monitor_spec=MonitorSpec(schedule=schedule), takes_check_ins=takes_check_ins
        ).could_tolerate(failing(), recovered_at)
        is expected
    )


@pytest.mark.parametrize(
    ("info", "signal", "key"),
    [
        ({}, {}, "5xx@own"),
        ({}, {"host": "other"}, "5xx@other"),
        ({"host": None}, {}, "5xx"),
        ({"kind": "monitor"}, {}, "5xx"),
        ({}, {"cause": None}, None),
        ({}, {"cause": "output:1f"}, "output:1f"),
        ({}, {"offline_runners": ("web1",)}, "5xx"),
    ],
)
def test_a_jobs_cause_includes_its_host_unless_it_is_the_same_on_any(info, signal, key):
    assert (
        subject_info(**{"host": "own"} | info).grouping_key(signal_of(**{"cause": "5xx"} | signal))
        == key
    )


@pytest.mark.parametrize(
    ("kind", "has_source", "is_shared"),
    [
        ("monitor", False, True),
        ("monitor", True, False),
        ("job", False, False),
    ],
)
def test_monitors_that_differ_only_by_their_hosts_name_are_one_line(kind, has_source, is_shared):
    first, second = (
        subject_info(kind, line=f"backup-{host}", source=host if has_source else None).origins(
            "status:1", failing(host=f"{host.upper()}.example")
        )
        for host in ("web1", "web2")
    )
    assert len(set(first) & set(second)) == int(is_shared)


@pytest.mark.parametrize(
    ("info", "signal", "expected"),
    [
        (
            {},
            {},
            {
                "since": NOW,
                "hint": None,
                "failure_key": None,
                "caused_by": (),
                "never_repeats": False,
            },
        ),
        (
            {"host": "own"},
            {"since": minute(-1), "blocked_by": ("load",)},
            {"since": minute(-1), "host": "own", "caused_by": ("load",)},
        ),
        (
            {"host": "own", "parent": "net", "kind": "monitor"},
            {"host": "other", "cause": "5xx"},
            {"host": "other", "caused_by": ("net",), "failure_key": None},
        ),
        ({"host": "own"}, {"trouble": "late", "cause": "late"}, {"failure_key": None}),
        ({}, {"may_have_worked": True}, {"needs_check": False}),
        ({"is_tracked": True}, {"may_have_worked": True}, {"needs_check": True}),
        ({"job_spec": ONCE}, {"may_have_worked": True}, {"needs_check": True}),
        ({"job_spec": ONCE}, {}, {"needs_check": False, "never_repeats": True}),
        ({"job_spec": build.spec()}, {}, {"never_repeats": False}),
    ],
)
def test_an_entry_combines_the_signal_with_the_definition(info, signal, expected):
    given = signal_of(**signal)
    assert_fields(subject_info(**info).build_subject(given, given.trouble), expected)


RERUN = "To run this one-off job again: `tocsin runs retry 7`"


@table(
    ("info", "signal", "hint"),
    {
        "no later run makes up for a one-off job, so the retry is named": ({}, {}, RERUN),
        "the advice follows the signal's own hint": ({}, {"hint": "Look."}, f"Look. {RERUN}"),
        "a recurring job needs no advice": ({"one_off": False}, {}, None),
        "a monitor's run cannot be retried": ({"kind": "monitor"}, {}, None),
        "without a run there is nothing to retry": ({}, {"execution_id": None}, None),
        "an unfinished run may yet succeed": ({}, {"unfinished": 1}, None),
        "a late run is not lost": ({}, {"trouble": "late"}, None),
        "a clear failure is safe to retry even if calls must never repeat": (
            {"job_spec": ONCE},
            {},
            RERUN,
        ),
        "an untracked job may repeat a call that may have worked": (
            {"job_spec": build.spec(build.at(NOW))},
            {"may_have_worked": True},
            RERUN,
        ),
        "a call that may have worked and must never repeat needs a check": (
            {"job_spec": ONCE},
            {"may_have_worked": True},
            "Check whether the work is done before you decide about it in `tocsin undone`.",
        ),
    },
)
def test_a_lost_one_off_job_says_how_to_recover_it(info, signal, hint):
    given = signal_of(**{"execution_id": "7"} | signal)
    assert subject_info(**{"one_off": True} | info).build_subject(given, given.trouble).hint == hint


@pytest.mark.parametrize(
    ("info", "expected"),
    [
        (None, {"name": "sync", "is_paused": True}),
        (subject_info(name="z", namespace="a"), {"name": "sync"}),
        (subject_info(name="z", namespace="z"), {"name": "sync"}),
        (subject_info(name="a", stopped_at=NOW), {"name": "a", "is_paused": True}),
        (subject_info(name="z"), {"name": "z", "is_paused": False}),
    ],
)
def test_an_entry_follows_renames_and_resumes_within_its_namespace(info, expected):
    assert_fields(refresh_entry(failing(is_paused=True), info, "default"), expected)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"status": JobStatus.DELETED}, None),
        (
            {},
            {
                "stopped_at": None,
                "edited_at": None,
                "timezone": None,
                "one_off": False,
                "target": f"POST {build.URL}",
            },
        ),
        ({"updated_at": minute(1)}, {"edited_at": minute(1)}),
        ({"updated_at": minute(-1)}, {"edited_at": None}),
        ({"status": JobStatus.PAUSED, "updated_at": minute(1)}, {"stopped_at": minute(1)}),
        ({"status": JobStatus.CANCELLED}, {"stopped_at": NOW}),
        ({"schedule": cron("0 * * * *", "Europe/Berlin")}, {"timezone": "Europe/Berlin"}),
    ],
)
def test_a_jobs_info_says_when_it_was_edited_or_stopped(fields, expected):
    assert_fields(job_info(build.job("sync", **fields)), expected)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (
            {"created_at": NOW},
            {
                "source": None,
                "reopen_within": 10 * MINUTE,
                "reopen_quiet": 30 * MINUTE,
                "one_off": False,
                "edited_at": None,
            },
        ),
        (
            ADAPTER | {"reopen_within": 0, "reopen_quiet": 0},
            {"source": "web1", "reopen_within": 0, "reopen_quiet": 0, "edited_at": NOW},
        ),
        ({"schedule": None}, {"one_off": False, "timezone": None}),
        ({"schedule": build.at(NOW)}, {"one_off": True}),
    ],
)
def test_a_monitors_info_has_its_own_settings_or_the_defaults(fields, expected):
    assert_fields(monitor_info(hourly(name="web1.backup", **fields), None), expected)


@pytest.mark.parametrize(
    ("owner", "kind"),
    [
        (build.job("sync"), "job"),
        (hourly(), "monitor"),
    ],
)
def test_a_subject_for_matching_has_its_owners_kind_and_no_times(owner, kind):
    assert_fields(as_subject(owner), {"kind": kind, "since": 0, "last_at": 0})
