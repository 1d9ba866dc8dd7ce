"""A restore ends or lists every kind of credential, and only a global admin releases it."""

import re

import pytest

from tests.api.access.callers import ADMIN, guarded, log
from tests.support.store.stores import InMemory
from tocsin.domain.access.credentials import ENDED_BY_RESTORE, CredentialKind
from tocsin.domain.resources.kinds import CONFIGURATION_KINDS, DocumentKind
from tocsin.domain.restores.model import RestoreKind
from tocsin.store.sql.all_tables import metadata

RELEASE = "/api/v1/restore/release"

STORED_AS = {
    "access_people.password_hash": CredentialKind.PERSON,
    "access_people.second_factor": CredentialKind.PERSON,
    "access_people.link_hash": CredentialKind.LINK,
    "access_people.membership_links": CredentialKind.LINK,
    "api_keys.hash": CredentialKind.KEY,
    "api_keys.old_hash": CredentialKind.KEY,
    "credential_holders.hash": None,
    "job_hooks.token_hash": CredentialKind.TRIGGER_URL,
    "runners.key_hash": CredentialKind.RUNNER,
    "sessions.hash": CredentialKind.SESSION,
    "sessions.key_hash": CredentialKind.SESSION,
    DocumentKind.ENROLMENT_TOKEN: CredentialKind.ENROLMENT_TOKEN,
    DocumentKind.LIMIT: None,
    DocumentKind.OWNER: None,
    DocumentKind.SOURCE: None,
}
"""Every place that could hold a credential, with its kind."""


def test_every_stored_hash_and_internal_document_has_been_given_a_kind():
    columns = {
        f"{table.name}.{column.name}"
        for table in metadata.tables.values()
        for column in table.columns
        if re.search("hash|token|password|_links|second_factor", column.name)
    }
    assert columns | (set(DocumentKind) - set(CONFIGURATION_KINDS)) == STORED_AS.keys()
    assert set(STORED_AS.values()) - {None} == set(CredentialKind)


@pytest.fixture
async def api():
    async with guarded(InMemory()) as made:
        yield made


async def hold(api):
    restores = api.api.context.services.restores
    await restores.begin(RestoreKind.COMMAND)
    await restores.finish_review()


async def test_each_kind_of_credential_is_ended_or_listed(api):
    async def post(path, **body):
        response = await api.api.client.post(f"/api/v1{path}", json=body)
        assert response.is_success, response.text
        return response.json()

    await api.api.create(name="pay")
    await post("/jobs/pay/hook")
    await post("/runners", name="db-1")
    await post("/enrolment-tokens")
    revoked = await api.make(name="revoked")
    await api.api.client.delete(f"/api/v1/keys/{revoked['id']}")
    invitation = await post("/people", email="lead@example.com", role="admin")
    link = {"token": invitation["link"].partition("#link=")[2]}
    browser = api.client()
    await browser.post("/api/v1/session", json={"key": ADMIN})

    async def find_working():
        api.sign_in.clear_cache()
        responses = {
            CredentialKind.SESSION: await browser.get("/api/v1/session"),
            CredentialKind.LINK: await api.anonymous.post(
                "/api/v1/session/password/link", json=link
            ),
        }
        return {kind for kind, response in responses.items() if response.is_success}

    assert await find_working() == ENDED_BY_RESTORE
    await hold(api)
    assert await find_working() == set()
    listed = (await api.api.get(RELEASE))["credentials"]
    assert [found["kind"] for found in listed] == [
        kind for kind in CredentialKind if kind not in ENDED_BY_RESTORE
    ]
    assert {"lead@example.com", "db-1", "pay"} < {found["name"] for found in listed}


async def test_a_team_sees_the_hold_but_cannot_release_it(api):
    lead = await api.of(role="admin", namespace="billing")
    assert (await lead.get("/api/v1/restore")).json()["held"] is False
    await hold(api)
    assert (await lead.get("/api/v1/restore")).json()["held"] is True
    assert [(await send(RELEASE)).status_code for send in (lead.get, lead.post)] == [403, 403]

    released = await api.api.ask("POST", RELEASE, json={"note": "checked"})
    assert released.json()["held"] is False
    restore, release = await log(api, action="database")
    assert (restore["action"], release["after"]["note"]) == ("database.restore", "checked")
