"""Who may change a stored credential, and who sees the change."""

from types import SimpleNamespace

import pytest

from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import Conflict, Forbidden
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.credentials.service import CredentialService, redact_credential
from tocsin.services.secrets.cache import Vault

SQS = "https://sqs.eu-west-1.amazonaws.com"
KEYLESS = {"type": "aws", "origins": [SQS], "node_identity": True}
SHOP = CallerScope(namespace="shop")


@pytest.fixture
async def store():
    store = InMemory()
    yield store
    await store.close()


@pytest.fixture
def credentials(store):
    catalog = CredentialCatalog(store, "aws:*", {("default", "input"): f"{SQS}/1/reports"})
    vault = Vault(store=store, cipher=None, now=lambda: NOW)
    return CredentialService(
        store=store,
        now=lambda: NOW,
        new_id=Uuid7(lambda: NOW),
        vault=vault,
        catalog=catalog,
        check_host=None,
    )


async def test_an_editor_may_only_repeat_a_credential_with_the_nodes_identity(credentials):
    await credentials.put("cloud", KEYLESS)
    editor = credentials.with_scope(CallerScope(grant=Grant(role=Role.EDITOR)))
    await editor.put("cloud", KEYLESS)
    with pytest.raises(Forbidden):
        await editor.put("cloud", {"type": "tls", "origins": [SQS], "ca_certificate": "pem"})
    with pytest.raises(Forbidden):
        await editor.delete("cloud")


async def test_only_an_edit_that_breaks_a_working_input_is_refused(credentials):
    for origins in (["https://a.test"], ["https://b.test"], [SQS], ["https://a.test", SQS]):
        await credentials.put("input", KEYLESS | {"origins": origins})
    elsewhere = KEYLESS | {"origins": ["https://a.test"]}
    with pytest.raises(Conflict, match="SQS input"):
        await credentials.put("input", elsewhere)
    for namesake in (KEYLESS, elsewhere):
        await credentials.with_scope(SHOP).put("input", namesake)
    await credentials.with_scope(SHOP).delete("input")


async def test_another_node_reloads_each_namespace_once_after_a_change(credentials, store):
    catalog, polled = CredentialCatalog(store), SimpleNamespace(documents=1)
    await credentials.put("cloud", KEYLESS)
    for namespace in ("default", "shop"):
        await catalog.load(namespace)
    await credentials.delete("cloud")
    await credentials.with_scope(SHOP).put("cloud", KEYLESS)
    assert catalog.is_stale(polled, NOW)
    await catalog.refresh()
    assert not catalog.is_stale(polled, NOW)
    assert catalog.get("default", "cloud") is None
    assert catalog.get("shop", "cloud").node_identity


@pytest.mark.parametrize("field", ["token_url", "sts_url"])
def test_a_secret_in_an_endpoint_is_masked(field):
    assert "hunter2" not in redact_credential({field: "https://a.test/?token=hunter2"})[field]
