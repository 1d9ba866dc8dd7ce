"""Cloud credentials on a node that lacks their library."""

import sys

import pytest

from tests.api.conftest import api, store
from tocsin.domain.extras import install_command

__all__ = ["api", "store"]


@pytest.mark.parametrize(
    ("kind", "module", "extra"),
    [("aws", "botocore", "aws"), ("google_id_token", "google.auth", "google")],
)
async def test_a_missing_extra_names_the_install_command(api, monkeypatch, kind, module, extra):
    monkeypatch.setitem(sys.modules, module, None)
    fields = {"type": kind, "origins": ["https://api.example.com"], "node_identity": True}
    response = await api.ask("PUT", "/api/v1/credentials/cloud", status=422, json=fields)
    assert install_command(extra) in response.text
