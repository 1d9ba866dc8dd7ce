"""The sessions of people in the audit log."""

import pytest

from tests.api.access.accounts import EMAIL, SESSION
from tocsin.store.port import AuditQuery


@pytest.mark.parametrize("with_password", [True, False])
async def test_signing_in_and_out_is_audited_in_each_namespace(site, store, with_password):
    if with_password:
        browser = await site.join(EMAIL, "viewer", "shop", "billing")
    else:
        browser = await site.single_sign_on("u1", "shop", "billing")
    assert (await browser.delete(SESSION)).status_code == 204
    page = await store.list_audit(AuditQuery(namespace=None, action="session", limit=10))
    assert sorted((entry.namespace, entry.action) for entry in page.items) == [
        (namespace, action)
        for namespace in ("billing", "shop")
        for action in ("session.create", "session.delete")
    ]
