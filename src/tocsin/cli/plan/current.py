"""Cached access to the server's resources as they are before ``tocsin apply`` changes them."""

from collections.abc import Collection, Mapping
from typing import Any

from tocsin.cli.apply.results import Definition
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.files.definitions import JOBS, MONITORS
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.client import Client

MAX_LOOKUPS = 20
"""Up to this many jobs or monitors are fetched one by one; for more, all are listed."""


def get_resource_id(resource: Mapping[str, Any]) -> str:
    """Return a resource's id, or its creation time if it has no id.

    Either value changes when the resource is deleted and created again.
    """
    return str(resource.get("id") or resource["created_at"])


class CurrentState:
    """The resources that exist in a namespace on the server, fetched on demand."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self._lists: dict[str, dict[str, Definition]] = {}

    def resources(self, kind: str) -> dict[str, Definition]:
        """Return all resources of a kind, keyed by name, fetching them on first use."""
        if kind not in self._lists:
            if kind in {JOBS, MONITORS}:
                items = self.client.pages(f"/{kind}", limit=None)
            else:
                items = self.client.get(f"/{kind}")["items"]
            self._lists[kind] = {item["name"]: item for item in items}
        return self._lists[kind]

    def can_list(self, kind: str) -> bool:
        """Return whether the API key is allowed to list resources of a kind.

        A key that is limited to tags can list only jobs and monitors.
        """
        try:
            self.resources(kind)
        except CommandFailed as failure:
            if failure.exit_code not in {ExitCode.DENIED, ExitCode.NOT_FOUND}:
                raise
            return False
        return True

    def ids_by_name(self, kind: str, names: Collection[str]) -> dict[str, str]:
        """Map resource names to their ids on the server, omitting names that do not exist."""
        if kind not in {JOBS, MONITORS} or len(names) > MAX_LOOKUPS:
            found = self.resources(kind) if names else {}
        else:
            found = self._fetch_resources(kind, names)
        return {name: get_resource_id(found[name]) for name in names if name in found}

    def names_by_id(self, kind: str, ids: Collection[str]) -> dict[str, str]:
        """Map job or monitor ids to their current names, omitting ids that do not exist."""
        found = self.resources(kind) if len(ids) > MAX_LOOKUPS else self._fetch_resources(kind, ids)
        return {one["id"]: one["name"] for one in found.values() if one["id"] in ids}

    def _fetch_resources(self, kind: str, refs: Collection[str]) -> dict[str, Definition]:
        return {
            ref: resource
            for ref in refs
            if (resource := self.client.get_optional(resource_path(kind, ref)))
        }
