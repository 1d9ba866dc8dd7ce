"""The cluster's id, and other keys of the store's key-value metadata."""

from collections.abc import Callable

from tocsin.store.port import MaintenanceStore

CLUSTER_ID = "cluster_id"

SAMPLED_UNTIL = "sampled_until"
"""When the store was upgraded from 0.1.0, which marked every ``traceparent`` as sampled."""

HEADERS_SINCE = {"Tocsin-Period": "period_header_since", "Tocsin-Period-Key": "period_key_since"}
"""By header, when the store was upgraded from a version whose calls lacked it."""


async def ensure_cluster_id(store: MaintenanceStore, new_id: Callable[[], str]) -> str:
    """Return the cluster's permanent id, creating it with ``new_id`` on first use.

    Copies of the database share the id. Raises ``StoreError`` if the store fails.
    """
    stored = await store.get_metadata(CLUSTER_ID)
    if stored is not None:
        return stored
    created = new_id()
    if await store.set_metadata(CLUSTER_ID, created, if_value=None):
        return created
    return await ensure_cluster_id(store, new_id)
