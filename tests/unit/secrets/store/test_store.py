"""Secrets beside other secrets."""

import pytest

from tests.support.build import NOW
from tocsin.store.port import StoredSecret


async def put(store, namespace, name, *, version=1, now=NOW):
    secret = StoredSecret(
        namespace=namespace, name=name, version=version, created_at=NOW, updated_at=now, sealed="x"
    )
    assert await store.put_secret(secret, if_version=version - 1 or None)


@pytest.fixture(autouse=True)
async def secrets(store):
    for namespace in ("ops", "dev"):
        for name in "ba":
            await put(store, namespace, name)


async def test_a_deletion_spares_other_names_and_namespaces(store):
    assert await store.delete_secret("dev", "a")

    left = [(secret.namespace, secret.name) for secret in await store.list_secrets()]
    assert left == [("dev", "b"), ("ops", "a"), ("ops", "b")]


async def test_the_fingerprint_changes_with_each_re_encrypted_secret(store):
    await put(store, "ops", "a", version=2)
    before = await store.secrets_fingerprint()

    await put(store, "ops", "b", version=2)

    assert await store.secrets_fingerprint() != before


async def test_the_fingerprint_changes_when_a_secret_is_deleted_and_created_again(store):
    before = await store.secrets_fingerprint()

    await store.delete_secret("ops", "a")
    await put(store, "ops", "a", now=NOW + 1)

    assert await store.secrets_fingerprint() != before
