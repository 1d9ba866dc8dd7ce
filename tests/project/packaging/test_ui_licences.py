"""The built web UI, which the packages and the image include, has the licences of its parts."""

import json
import re

import pytest
from tools import ui

pytestmark = pytest.mark.needs("ui")


def test_every_library_and_font_comes_with_the_text_of_its_licence():
    notices = (ui.BUILT / "licenses.md").read_text("utf-8")
    _, *parts = re.split(r"^## (\S+) - \d.*$", notices, flags=re.MULTILINE)
    texts = dict(zip(parts[::2], parts[1::2], strict=True))
    assert set(json.loads((ui.UI / "package.json").read_text())["dependencies"]) <= set(texts)
    for font in ("inter", "jetbrains-mono"):
        assert "SIL OPEN FONT LICENSE" in texts[f"@fontsource-variable/{font}"]
    assert [name for name, text in texts.items() if not text.strip()] == []
