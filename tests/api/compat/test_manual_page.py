"""The settings and metrics to which docs/migration/compat.md maps those of other schedulers."""

import re
from contextlib import closing

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.project.manual.pages import section
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import KEY, Tocsin, wait_until
from tocsin.node.settings import Settings

PAGE = "docs/migration/compat.md"


def test_the_settings_exist_and_accept_the_values_that_are_shown():
    table = section(PAGE, "Settings")
    for theirs in ("QUEUE_MEMORY_PERCENT", "SQS_ENABLED", "SQS_QUEUE_URL"):
        assert re.search(rf"^\| `{theirs}` \|.*`TOCSIN_", table, re.MULTILINE)
    for name, value in re.findall(r"`TOCSIN_(\w+)=?([^`]*)`", table):
        assert name.lower() in Settings.model_fields
        Settings.model_validate({name.lower(): value} if value else {})


@pytest.mark.slow
def test_the_metrics_exist_and_count_failures_queue_size_rejections_and_database_time(tmp_path):
    env = {"TOCSIN_COMPAT": "scheduled-db", "TOCSIN_COMPAT_KEY": KEY, "TOCSIN_MAX_JOBS": "1"}
    with (
        answering(lambda _: Answer(500)) as target,
        closing(Tocsin(tmp_path, env=env).start()) as node,
    ):

        def values(selector):
            name, labels = selector.partition("{")[0], re.findall(r'(\w+)="(\w+)"', selector)
            text = node.client.get("/compat/scheduled-db/metrics").text
            return [
                sample.value
                for family in text_string_to_metric_families(text)
                for sample in family.samples
                if sample.name in {name, f"{name}_count"} and set(labels) <= sample.labels.items()
            ]

        job = {"type": "unico", "timestamp": "2099-01-01T00:00:00Z", "webhook_url": target.url}
        for name, status in (("first", 200), ("second", 507)):
            created = node.client.post("/compat/scheduled-db/jobs", json=job | {"id": name})
            assert created.status_code == status
        node.client.patch(
            "/api/v1/jobs/first", json={"retry": {"max_attempts": 1}}
        ).raise_for_status()
        node.post("/jobs/first/trigger", expect=202)

        text = section(PAGE, "Scheduled-DB's metrics")
        ours = dict(re.findall(r"`scheduled_db_(\S+)` \| `(\S+)`", text))
        for theirs in ("jobs_failed_total", "queue_job_count", "queue_job_limit"):
            wait_until(lambda theirs=theirs: sum(values(ours[theirs])) == 1, f"{theirs} is 1")
        assert values(ours['job_rejections_total{reason="job_count"}']) == [1]
        assert [one for one in re.findall(r"`(tocsin_\S+)`", text) if not values(one)] == []
        for kind in ("read", "write"):
            assert values(f'tocsin_store_duration_seconds_sum{{kind="{kind}"}}')[0] > 0
