"""Call the API in a namespace."""

from typing import Any

from tests.support.processes.process import Tocsin


def call(node: Tocsin, namespace: str, method: str, path: str, body: Any = None) -> Any:
    headers = {"Tocsin-Namespace": namespace}
    response = node.client.request(method, f"/api/v1{path}", json=body, headers=headers)
    assert response.is_success, response.text
    return response.json()
