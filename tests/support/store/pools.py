"""Storing a pool without the API."""

from typing import Any

from tests.support.build import NOW
from tocsin.store.port import Store
from tocsin.store.port.documents import Document, DocumentKind


async def put_pool(
    store: Store, name: str = "db", namespace: str = "default", **limits: Any
) -> None:
    """Create or replace a pool."""
    data = {"concurrency": None, "rate": None, "burst": None, "max_wait": "15m"} | limits
    pool = Document(
        kind=DocumentKind.POOL,
        namespace=namespace,
        name=name,
        created_at=NOW,
        updated_at=NOW,
        data=data,
    )
    assert await store.put_document(pool, if_version=1) or await store.put_document(
        pool, if_version=None
    )
