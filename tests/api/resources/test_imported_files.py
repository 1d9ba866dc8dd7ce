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


BILLING, NEWS = "https://shop.example/billing/mail", "https://shop.example/news/mail"
BY_HAND, FILE, PASTE = {}, {"imported_from": "a"}, {"imported_from": "pasted text (pipe)"}
PIPED = {"imported_from": "a (pipe)", "imported_target": "1"}
PIPED_AGAIN = PIPED | {"imported_target": "2"}


@table(
    ("old", "new", "target", "is_replaced"),
    {
        "a job made by hand keeps its work": (BY_HAND, FILE, {"url": NEWS}, False),
        "another body is other work": (BY_HAND, FILE, {"url": BILLING, "body": [1]}, False),
        "so is another kind of target": (BY_HAND, FILE, {"log": "x"}, False),
        "the same URL is the same work": (BY_HAND, FILE, {"url": BILLING, "method": "GET"}, True),
        "a file may edit its own line": (FILE, FILE, {"url": NEWS}, True),
        "a second pipe may be another file": (PIPED, PIPED_AGAIN, {"url": NEWS}, False),
        "or for another tenant": (
            PIPED,
            PIPED_AGAIN,
            {"url": BILLING, "headers": {"X": "b"}},
            False,
        ),
        "it may update the same work": (PIPED, PIPED_AGAIN, {"url": BILLING}, True),
        "the output of a piped import may be edited": (PIPED, PIPED, {"url": NEWS}, True),
        "the page asks before a paste replaces a paste": (PASTE, PASTE, {"url": NEWS}, True),
        "a file written by hand names its jobs itself": (FILE, BY_HAND, {"url": NEWS}, True),
    },
)
async def test_other_work_is_replaced_only_from_the_same_file(api, old, new, target, is_replaced):
    await api.create(**job("mail", target={"url": BILLING}, metadata=old))
    changed = job("mail", target=target, metadata=new, tags=["new"])
    result = await send(api.client, "apply", jobs=[changed])
    assert ((await api.get(f"{API}/jobs/mail"))["tags"] == ["new"]) == is_replaced
    assert ("does other work" in errors(result).get("job/mail", "")) != is_replaced
