"""The web UI's linter rejects a request that would bypass the API client."""

import shutil
import subprocess

import pytest
from tools import ui

BYPASSES = {
    "bare": 'fetch("/api/v1/jobs");',
    "window": 'window.fetch("/api/v1/jobs");',
    "global": 'globalThis.fetch("/api/v1/jobs");',
    "xhr": "new XMLHttpRequest();",
    "client": 'import createClient from "openapi-fetch";\ncreateClient();',
}


@pytest.mark.needs("ui")
def test_only_the_api_client_may_send_requests(tmp_path):
    shutil.copy(ui.UI / "biome.json", tmp_path)
    for name, source in (BYPASSES | {"allowed": 'api.GET("/api/v1/jobs");'}).items():
        (tmp_path / f"{name}.ts").write_text(source)
    command = [ui.UI / "node_modules/.bin/biome", "lint", "--reporter=github"]
    linted = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    errors = [line for line in linted.stdout.splitlines() if line.startswith("::error")]
    assert len(errors) == len(BYPASSES), linted
    for name in BYPASSES:
        assert any("Restricted" in error and f"{name}.ts" in error for error in errors), name
