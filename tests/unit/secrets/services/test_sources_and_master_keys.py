"""Secrets from mounted files, and stored ones beside them while the master key changes."""

import pytest

from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tocsin.domain.errors import CapacityExceeded, Conflict, InvalidInput
from tocsin.domain.secrets.external_sources import parse_source_rules
from tocsin.services.common.ids import Uuid7
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.secrets.external_readers import FileReader
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.service import SecretService

OLD, NEW = b"o" * 32, b"n" * 32


@pytest.fixture(scope="module")
def mount(tmp_path_factory):
    home = tmp_path_factory.mktemp("mount")
    for namespace in ("shop", "billing"):
        (home / namespace).mkdir()
        (home / namespace / "token").write_text(f"{namespace}\r\n")
    for size in (3, 65_536, 65_537):
        (home / f"shop/{size}").write_text("x" * size)
    (home / "shop/link").symlink_to(home / "billing/token")
    return home


@pytest.fixture
async def start(mount):
    """Return the secrets of a node with some master keys. All nodes share a store."""
    store, started = InMemory(), []

    def start(*keys):
        rules = parse_source_rules(f"*=file:{mount}/{{namespace}}")
        started.append(ExternalSecrets(rules, {"file": FileReader()}, refresh=60))
        shared = {"store": store, "cipher": Cipher(keys) if keys else None, "now": lambda: NOW}
        vault = Vault(external=started[-1], **shared)
        return SecretService(vault=vault, new_id=Uuid7(lambda: NOW), **shared), vault

    yield start
    for external in started:
        external.track({})
    await store.close()


@pytest.mark.parametrize(
    ("file", "more", "reason"),
    [
        ("billing/token", {}, "TOCSIN_SECRET_SOURCES"),
        ("shop/link", {}, "links to a path"),
        ("shop/missing", {}, "no such regular file"),
        ("shop/3", {}, "4 characters"),
        ("shop/65537", {}, "65,536 bytes"),
        ("shop/token", {"value": "text"}, "cannot be combined"),
    ],
)
async def test_an_unusable_file_is_refused(start, mount, file, more, reason):
    secrets, _ = start()
    with pytest.raises(InvalidInput, match=reason):
        await secrets.set("shop", "A", {"source": f"file:{mount}/{file}", **more})


async def test_only_another_source_makes_a_new_version(start, mount):
    secrets, vault = start()
    for file, version, value in (
        ("token", 1, "shop"),
        ("token", 1, "shop"),
        ("65536", 2, "x" * 65_536),
    ):
        view, _ = await secrets.set("shop", "A", {"source": f"file:{mount}/shop/{file}"})
        assert (view.version, vault.unexpired_values("shop", "A")) == (version, (value,))


async def test_namespaces_keep_their_own_values_on_a_node_without_the_master_key(start, mount):
    await start(OLD)[0].set("shop", "STORED", {"value": "text"})
    secrets, vault = start()
    for namespace in ("shop", "billing"):
        await secrets.set(namespace, "A", {"source": f"file:{mount}/{namespace}/token"})
    assert [secret.value for secret in vault.content("shop").external.values()] == ["shop"]


async def test_rekeying_includes_a_value_in_its_overlap_and_skips_files(start, mount):
    await start(OLD)[0].set("shop", "A", {"value": "first"})
    secrets, _ = start(NEW, OLD)
    await secrets.set("shop", "A", {"value": "second", "overlap": "1h"})
    await secrets.set("shop", "B", {"source": f"file:{mount}/shop/token"})
    assert await secrets.reencrypt_all() == 1
    _, vault = start(NEW)
    await vault.refresh()
    assert vault.unexpired_values("shop", "A") == ("second", "first")


async def test_a_lost_master_key_is_reported(start):
    await start(OLD)[0].ensure_signing_key("shop")
    secrets, _ = start(NEW)
    with pytest.raises(Conflict, match="cannot be decrypted"):
        await secrets.reencrypt_all()
    with pytest.raises(Conflict, match="cannot be decrypted"):
        await secrets.reveal_signing_key("shop")


async def test_the_limit_counts_new_secrets_of_one_namespace_without_its_signing_key(
    start, monkeypatch
):
    monkeypatch.setattr("tocsin.services.secrets.service.MAX_SECRETS", 1)
    secrets, _ = start(NEW)
    await secrets.ensure_signing_key("shop")
    for namespace in ("billing", "shop", "shop"):
        await secrets.set(namespace, "A", {"value": "text"})
    with pytest.raises(CapacityExceeded):
        await secrets.set("shop", "B", {"value": "text"})
