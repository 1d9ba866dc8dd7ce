"""A trigger URL, and a delivery for it with the parameters that are read from it."""

from tests.api.single_job import JOB

PARAMS = {
    "ref": {"default": "main", "pattern": r"[\w/]+"},
    "commit": {"default": "", "path": "commits.0.id"},
}
PUSH = {"ref": "heads/x", "commits": [{"id": 12345678901234567890123}], "body": {"a": "\0"}}
READ = {"ref": "heads/x", "commit": "12345678901234567890123"}


async def new_url(api, path=JOB):
    return (await api.ask("POST", f"{path}/hook", status=201)).json()["url"]


async def call(api, url, status=202, **options):
    api.clock.now += 1
    return (await api.ask("POST", url, status=status, **options)).json()
