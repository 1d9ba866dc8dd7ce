"""Which database a URL names, and that a wrong one does not give away its password."""

import pytest

from tocsin.cli.host.catalogue import hide_password
from tocsin.domain.errors import InvalidInput
from tocsin.node import databases
from tocsin.store.postgres.connector import redact_dsn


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


@pytest.mark.parametrize(
    "password", ["a@hunter2", "a/hunter2", "a@hunter2/b", "a@b:hunter2", "12/hunter2", "a@@hunter2"]
)
def test_no_error_shows_a_part_of_an_unescaped_password(password: str) -> None:
    url = f"postgresql://tocsin:{password}@db.invalid:5432/tocsin"
    with pytest.raises(InvalidInput, match="%40") as refused:
        redact_dsn(url)  # Every connection begins with this.
    assert "hunter2" not in f"{refused.value} {hide_password(url)}"


@pytest.mark.parametrize(
    ("rest", "shown"),
    [
        ("u:a%40b@h/d", "h:5432/d"),
        ("u:a?b@h:1,[::1]:2/d?application_name=a@b/c", "h,::1:1,2/d"),
        ("h/d?user=me@example.com", "h:5432/d"),
        ("u:p@h/team@shop", "h:5432/team@shop"),
        ("u:p@/d?host=@socket", "@socket:5432/d"),
    ],
)
def test_an_at_sign_is_valid_elsewhere_in_the_url(rest: str, shown: str) -> None:
    assert redact_dsn(f"postgresql://{rest}") == f"postgresql://{shown}"


@pytest.mark.parametrize("url", ["", "sqlite://", "sqlite:///", "sqlite:///:memory:"])
def test_a_database_that_would_not_persist_is_rejected(url: str) -> None:
    with pytest.raises(InvalidInput, match="write sqlite:///FILE"):
        databases.database_kind(url)


def test_a_file_without_its_scheme_is_named() -> None:
    with pytest.raises(InvalidInput, match=r"tocsin\.db"):
        databases.database_kind("tocsin.db")
