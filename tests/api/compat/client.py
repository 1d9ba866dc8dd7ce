"""A client of another scheduler: it knows an address, and neither keys nor problem documents."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import httpx

from tests.api.access.callers import Guarded, make_guarded
from tests.api.harness import Api
from tests.support.build import NOW
from tocsin.api.context import CompatConfig
from tocsin.domain.access.keys import ApiKey, secret_hash
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.compat import NAMES
from tocsin.store.port import Store

SECRET = "tcs_standsin_" + "s" * 43
"""Of the key that stands for all of them."""
NAMESPACE = "legacy"
EDITOR = Grant(role=Role.EDITOR, namespace=NAMESPACE)


@dataclass
class Client:
    """Speaks one dialect."""

    api: Api
    http: httpx.AsyncClient
    base: str

    async def ask(
        self, method: str, path: str, body: Any = None, *, status: int = 200, **options: Any
    ) -> Any:
        """The JSON that a request is answered with, ``None`` for an empty answer."""
        if body is not None:
            options["json"] = body
        answer = await self.http.request(method, self.base + path, **options)
        assert answer.status_code == status, f"{answer.status_code}: {answer.text[:2_000]}"
        if not answer.content:
            return None
        assert answer.headers["content-type"] == "application/json"
        assert int(answer.headers["content-length"]) == len(answer.content)
        return answer.json()


async def served(
    store: Store, *, grant: Grant = EDITOR, compat: Mapping[str, Any] | None = None, **options: Any
) -> Guarded:
    """The API with every dialect, and a key with this grant that stands for their clients."""

    async def find(secret: str) -> ApiKey | None:
        return await made.sign_in.authenticate_key(secret)

    settings = CompatConfig(**{"dialects": NAMES, "find": find, "key": SECRET, **(compat or {})})
    made = make_guarded(store, compat=settings, **options)
    await made.begin()
    key = ApiKey(
        id="019b76da-a800-7085-8499-a6bbcaf0e01d",
        name="old clients",
        prefix="standsin",
        hash=secret_hash(SECRET),
        grant=grant,
        created_at=NOW,
        created_by="test",
    )
    await store.add_key(key)
    return made
