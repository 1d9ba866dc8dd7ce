"""A request that another one overtakes between its read and its write."""

import pytest

from tests.api.access.accounts import EMAIL, PEOPLE, is_signed_in
from tests.api.harness import JOBS, KEYS
from tests.api.resources.plans import API
from tests.support.build import HOUR
from tests.support.tables import table


@pytest.fixture
def overtake(store, monkeypatch):
    """Return a function that runs a request just before the next call of a store method."""

    def prepare(method, request):
        write, responses = getattr(store, method), []

        async def write_later(*arguments, **options):
            monkeypatch.setattr(store, method, write)
            responses.append((await request).raise_for_status())
            return await write(*arguments, **options)

        monkeypatch.setattr(store, method, write_later)
        return responses

    return prepare


async def test_a_revocation_also_ends_the_secret_of_a_concurrent_rotation(site, overtake):
    path = f"{KEYS}/{(await site.server.make())['id']}"
    rotated = overtake("replace_key", site.admin.post(f"{path}/rotate"))
    await site.api.ask("DELETE", path, status=204)
    assert not await is_signed_in(site.server.client(rotated[0].json()["key"]))


async def test_a_rotation_does_not_undo_a_concurrent_revocation(site, overtake):
    path = f"{KEYS}/{(await site.server.make())['id']}"
    overtake("replace_key", site.admin.delete(path))
    await site.api.ask("POST", f"{path}/rotate", status=409)


@pytest.mark.parametrize(
    ("write", "method", "action"),
    [("delete_person", "DELETE", ""), ("replace_account", "POST", "/reset")],
)
async def test_a_person_who_was_just_promoted_is_not_removed_or_reset(
    site, overtake, write, method, action
):
    await site.invite()
    overtake(write, site.admin.patch(f"{PEOPLE}/{EMAIL}", json={"role": "admin"}))
    await site.api.ask(method, f"{PEOPLE}/{EMAIL}{action}", status=409)


async def test_only_one_request_sees_the_signing_key(api, overtake):
    await api.get(f"{API}/signing")
    overtake("put_secret", api.client.post(f"{API}/signing:reveal"))
    await api.ask("POST", f"{API}/signing:reveal", status=409)


@table(
    ("write", "path", "first", "second"),
    {
        "the later write becomes the secret's second version": (
            "put_secret",
            "secrets/a",
            {"value": "first"},
            {"value": "second"},
        ),
        "the later write becomes the document's second version": (
            "put_document",
            "pools/a",
            {"concurrency": 1},
            {"concurrency": 2},
        ),
    },
)
async def test_the_later_of_two_creations_becomes_an_edit(
    api, overtake, write, path, first, second
):
    overtake(write, api.client.put(f"{API}/{path}", json=first))
    assert (await api.ask("PUT", f"{API}/{path}", json=second)).json()["version"] == 2


async def test_two_repairs_with_one_idempotency_key_share_a_backfill(api, overtake):
    await api.create(name="job", schedule={"every": "1h"}, retry={"max_attempts": 1})
    api.clock.now += HOUR
    await api.run(ok=False)
    overtake(
        "add_backfill",
        api.client.post(f"{JOBS}/job/repairs", json={}, headers={"Idempotency-Key": "k"}),
    )
    repair = await api.context.services.backfills.repair("job", {}, key="k")
    [stored] = (await api.get(f"{JOBS}/job/backfills"))["items"]
    assert [backfill.id for backfill in repair.backfills.values()] == [stored["id"]]
    assert repair.replayed
