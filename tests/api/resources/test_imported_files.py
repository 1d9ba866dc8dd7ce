"""One imported file does not replace the jobs and credentials of another."""

from tests.api.resources.plans import API, OAUTH, ORIGINS, errors, job, send
from tests.support.tables import table


def imported(name, source, origin=None, **fields):
    return job(name, origin, metadata={"imported_from": source}, **fields)


@table(
    ("old", "new", "action", "warning"),
    {
        "the same file updates its job": ("a", "a", "update", None),
        "another file must not replace it": ("a", "b", "refuse", None),
        "a job that was never imported may be replaced": (None, "b (pipe)", "update", None),
        "two pipes may be different files": ("a (pipe)", "a (pipe)", "update", "from a pipe"),
        "two pastes may be different files": (
            "pasted text (pipe)",
            "pasted text (pipe)",
            "update",
            "earlier paste",
        ),
    },
)
async def test_a_job_is_replaced_only_from_its_own_source(api, old, new, action, warning):
    await api.create(**imported("job", old))
    [step] = (await send(api.client, "plan", jobs=[imported("job", new, tags=["new"])]))["steps"]
    assert step["action"] == action
    assert warning in step["warning"] if warning else not step.get("warning")


@table(
    ("source", "client", "refused", "warns"),
    {
        "its own source may change it": ("first", "other", [], False),
        "another source may share it, with a warning": ("second", "tocsin", [], True),
        "another source cannot edit it": ("second", "other", ["credential/api", "job/new"], False),
    },
)
async def test_a_credential_belongs_to_the_source_of_its_jobs(api, source, client, refused, warns):
    credential = {"name": "api", "origins": ORIGINS, **OAUTH}
    await api.ask("PUT", f"{API}/secrets/CLIENT", status=201, json={"value": "hunter2"})
    await api.ask("PUT", f"{API}/credentials/api", status=201, json=credential)
    for stored in (
        imported("old", "first", ORIGINS[0]),
        job("manual", ORIGINS[0]),
        imported("log", "third"),
    ):
        await api.create(**stored)
    jobs = [imported("new", source, ORIGINS[0]), imported("plain", source)]
    plan = await send(
        api.client, "plan", credentials=[credential | {"client_id": client}], jobs=jobs
    )
    assert (list(errors(plan)), "another account" in str(plan)) == (refused, warns)
