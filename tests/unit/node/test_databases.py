"""Which database a URL names, and that a wrong one does not give away its password."""

import pytest

from tocsin.domain.errors import InvalidInput
from tocsin.node import databases


@pytest.mark.parametrize(
    ("url", "kind"),
    [
        ("sqlite:///tocsin.db", "sqlite"),
        ("postgresql://u:p@h/d", "postgresql"),
        ("postgres://h/d", "postgresql"),
    ],
)
def test_the_url_determines_the_database_kind(url: str, kind: str) -> None:
    assert databases.database_kind(url) == kind


@pytest.mark.parametrize(
    "url",
    [
        "mysql://u:hunter2@h/d",
        "u:hunter2@h/d",
        "postgresql//hunter2@h/d",
        "h/d?user=u&password=hunter2",
        "postgres:d?PASSWORD=hunter2",
    ],
)
def test_an_invalid_url_is_refused_without_its_password(url: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        databases.database_kind(url)
    assert "hunter2" not in str(refused.value)
    assert "postgresql://USER" in str(refused.value)


@pytest.mark.parametrize("url", ["", "sqlite://", "sqlite:///", "sqlite:///:memory:"])
def test_a_database_that_would_not_persist_is_rejected(url: str) -> None:
    with pytest.raises(InvalidInput, match="write sqlite:///FILE"):
        databases.database_kind(url)


def test_a_file_without_its_scheme_is_named() -> None:
    with pytest.raises(InvalidInput, match=r"tocsin\.db"):
        databases.database_kind("tocsin.db")
