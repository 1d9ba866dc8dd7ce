"""The three paths of docs/internals/design.md name code that exists, where they say it is."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/internals/design.md").read_text()


def test_each_name_is_defined_in_the_module_beside_it():
    named = re.findall(r"`(\w+)`\s+\(`([\w/]+\.py)`\)", PAGE)
    assert len(named) > 20
    for name, module in named:
        source = (ROOT / "src/tocsin" / module).read_text()
        assert re.search(rf"^(class|def) {name}\b", source, re.MULTILINE), (name, module)
