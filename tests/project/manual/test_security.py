"""The tests, settings and actions in the pages on security exist."""

import re
from pathlib import Path

from tocsin.node.settings import Settings
from tocsin.store.port.documents import DocumentKind

ROOT = Path(__file__).parents[3]
PAGE = "".join(
    (ROOT / f"docs/operations/{name}.md").read_text()
    for name in ("security", "keys", "audit", "tls", "limits")
)


def test_the_cited_tests_exist() -> None:
    shown = (ROOT / "tests/integration/README.md").read_text()
    folder, found = "", []
    for name in re.findall(r"`([\w/*]*test_[\w*]+\.py)`", shown):
        # A name without a folder is in that of the one before it.
        folder, _, file = name.rpartition("/") if "/" in name else (folder, "", name)
        assert list((ROOT / folder).glob(file)), f"{folder}/{file}"
        found.append(file)
    assert len(found) > 20


def test_the_cited_settings_exist() -> None:
    names = {name.lower() for name in re.findall(r"`?TOCSIN_([A-Z_]+)", PAGE)}
    assert names - {"key"} <= set(Settings.model_fields)


def test_the_audit_actions_cover_every_kind_of_document():
    (actions,) = re.findall(r"^Actions are .*", PAGE, re.MULTILINE)
    assert [kind for kind in DocumentKind if f"`{kind}`" not in actions] == []
