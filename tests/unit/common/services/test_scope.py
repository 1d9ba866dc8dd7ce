"""A caller's scope ends at its namespace."""

from tests.support import build
from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.access.permissions import Grant, Role
from tocsin.services.common.scope import CallerScope

SHOP = CallerScope(namespace="shop", grant=Grant(role=Role.ADMIN, namespace="shop"))


def test_a_job_of_another_namespace_is_hidden():
    assert [SHOP.can_see(build.job(namespace=name)) for name in ("shop", "other")] == [True, False]


def test_an_audit_entry_cannot_claim_another_namespace():
    entry = SHOP.audit_entry(
        "job.update", AuditSubject(type="job"), at=0, entry_id="a", namespace="other"
    )
    assert entry.namespace == "shop"
