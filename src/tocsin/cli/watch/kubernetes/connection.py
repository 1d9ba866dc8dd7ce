"""Requests to the Kubernetes API server, with credentials that may be rotated."""

import json
import os
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from kubernetes import client, config
from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.services.common.urllib3_tls import adapt_pool_manager

RELOAD_PAUSE = 5
"""The least seconds between two readings of the credentials, which may run a program."""


def _connect(kubeconfig: Path | None, context: str | None) -> Any:
    """Return a client for a kubeconfig or, without one, for the pod's service account."""
    default = Path("~/.kube/config").expanduser()
    file = kubeconfig or os.environ.get("KUBECONFIG") or (default.exists() and default)
    if not (file or "KUBERNETES_SERVICE_HOST" in os.environ):
        raise usage_error("found no cluster", hint="Give --kubeconfig, or set KUBECONFIG.")
    settings = client.Configuration(retries=0)
    settings.host = ""  # The library's default is localhost.
    try:
        if file:
            config.load_kube_config(str(file), context, settings, persist_config=False)
        else:
            config.load_incluster_config(settings)
    except Exception as error:  # noqa: BLE001  # a malformed file raises all kinds
        # A parser's message would quote the file, with its credentials.
        reason = error if isinstance(error, config.ConfigException | OSError) else "it is malformed"
        raise usage_error(f"cannot use {file or 'the service account'}: {reason}") from None
    if not settings.host:
        raise usage_error(f"cannot use {file}: its cluster has no server")
    api = client.ApiClient(settings)
    adapt_pool_manager(api.rest_client.pool_manager, partial_chain=True)
    return api


class KubernetesError(Exception):
    """An error response of the API server."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status} {message}")
        self.status = status


class Connection:
    """One cluster. Raises a usage error if its configuration cannot be read at first."""

    def __init__(self, kubeconfig: Path | None, context: str | None) -> None:
        self._source = kubeconfig, context
        self._api = _connect(kubeconfig, context)
        self._lock = threading.Lock()
        self._reload_at = 0.0

    def get(self, path: str, query: Mapping[str, object], timeout: float) -> Any:
        """Return a successful response, whose body has not been read."""
        api = self._api
        request = api.param_serialize(
            "GET",
            path,
            query_params=list(query.items()),
            header_params={"Accept": "application/json, */*"},
            auth_settings=["BearerToken"],
        )
        response = api.call_api(*request, _request_timeout=timeout).response
        if response.status != 200:
            try:
                message = json.loads(response.data)["message"]
            except ValueError, KeyError:
                message = response.reason
            raise KubernetesError(response.status, message)
        return response

    def reload(self) -> None:
        """Read the credentials again: the library keeps token files and plugins' results."""
        with self._lock, suppress(CommandFailed):  # The file may be half written.
            if time.monotonic() >= self._reload_at:
                self._reload_at = time.monotonic() + RELOAD_PAUSE
                api = _connect(*self._source)
                # Somebody may have switched the current context to another cluster.
                if api.configuration.host == self._api.configuration.host:
                    self._api = api
