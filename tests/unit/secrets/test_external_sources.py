"""The locations of external secrets, and which of them a namespace may read."""

import pytest

from tests.support.tables import table
from tocsin.domain.secrets.external_sources import (
    SecretSource,
    allowed_paths,
    is_under_roots,
    parse_source_rules,
)

RULES = "*=file:/run/{namespace}/*, shop=file:/shared/\nbilling=vault:kv/data/billing"


@pytest.mark.parametrize("text", ["file:/run/a#b", "vault:kv/data/app#token"])
def test_a_source_is_shown_as_it_was_written(text):
    assert str(SecretSource.parse(text)) == text


@pytest.mark.parametrize(
    "text",
    [
        "vault:kv/data/a/../b#token",
        "vault:kv/data/%2e%2e/b#token",
        "vault:kv/data/a?version=1#token",
        "vault:kv/a#token",
        "vault:kv/data/a",
        "file:/run/./a",
        "file:/run//a",
        "file:/run/.. /a",
        "file:/run/a\tb",
        "file:run/a",
    ],
)
def test_an_ambiguous_or_incomplete_source_is_refused(text):
    with pytest.raises(ValueError, match="must be vault:"):
        SecretSource.parse(text)


@pytest.mark.parametrize("rule", ["Shop=file:/run", "shop=file:/run/*/a", "shop=file:/run/.."])
def test_an_invalid_rule_is_refused(rule):
    with pytest.raises(ValueError, match="is not a rule"):
        parse_source_rules(rule)


@table(
    ("namespace", "kind", "path", "allowed"),
    {
        "a rule for all names each namespace's folder": ("shop", "file", "/run/shop/a", True),
        "a root itself is allowed": ("shop", "file", "/shared", True),
        "a similar name is another folder": ("shop", "file", "/run/shop-2/a", False),
        "another namespace's rule does not apply": ("billing", "file", "/shared/a", False),
        "a Vault path has its own rule": ("billing", "vault", "kv/data/billing/a", True),
        "a rule for files does not open Vault": ("billing", "vault", "/run/billing/a", False),
    },
)
def test_a_namespace_reads_only_below_its_own_paths(namespace, kind, path, allowed):
    assert (
        is_under_roots(path, allowed_paths(parse_source_rules(RULES), namespace, kind)) is allowed
    )
