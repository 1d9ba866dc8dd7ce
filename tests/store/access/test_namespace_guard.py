"""A write to another namespace than its request's is refused, and those beside it are stored."""

from tests.api.harness import serving
from tests.support import build
from tests.support.access.access import build_audit
from tests.support.build import NOW
from tests.support.monitors import monitors
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.port import AuditQuery, JobBatch, StorageLimits
from tocsin.store.port.access import WrongNamespace


async def test_only_the_misplaced_job_of_a_shared_commit_is_refused(store):
    jobs = [build.job(namespace=namespace) for namespace in ("red", "blue", "blue")]
    batches = [
        JobBatch(jobs=[build.new_job(job)], audit=[build_audit("job.create", namespace=namespace)])
        for job, namespace in zip(jobs, ("red", "red", "blue"), strict=True)
    ]

    first, misplaced, last = await store.create_job_batches(
        batches, limits=StorageLimits(max_jobs=10, max_bytes=10**6)
    )

    assert (first, type(misplaced), last) == (None, WrongNamespace, None)
    assert (await store.get_jobs([job.id for job in jobs])).keys() == {jobs[0].id, jobs[2].id}
    assert len((await store.list_audit(AuditQuery())).items) == 2


async def test_only_the_foreign_report_of_a_shared_commit_is_refused(store):
    async with serving(store) as api:
        monitor = (await api.client.put("/api/v1/monitors/feed?namespace=red", json={})).json()
    foreign = monitors.report(ReportStatus.FAILED, NOW, namespace="blue")
    own = monitors.report(ReportStatus.STARTED, NOW + 1, namespace="red")

    refused, _ = await store.ingest_reports(
        [(monitor["id"], foreign), (monitor["id"], own)], apply_report
    )

    assert isinstance(refused, WrongNamespace)
    assert [report.id for report in await store.list_reports(monitor["id"], limit=5)] == [own.id]
