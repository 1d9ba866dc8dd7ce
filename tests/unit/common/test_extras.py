"""Install commands never fetch Tocsin by name: it is on no index, so anyone can take the name."""

import shlex
import sys
from importlib.metadata import metadata, requires
from pathlib import Path
from types import ModuleType

import pytest
from packaging.requirements import Requirement

from tests.support.processes.installing import BY_NAME
from tocsin.domain import extras

ROOT = Path(__file__).parents[3]
EXTRAS = metadata("tocsin").get_all("Provides-Extra")

PUBLISHED = (
    *("*.md", "Dockerfile", "Makefile", "client/*", "tools/*", "src/**/*.py"),
    *("docs/**/*.md", "deploy/**/*", "ui/src/**/*", ".github/**/*"),
)


@pytest.mark.parametrize(
    ("text", "by_name"),
    [
        ("pip install tocsin", True),
        ("Run pip install tocsin.", True),
        ("python -m pip install --upgrade httpx 'tocsin>=0.2'", True),
        ("pip3 install tocsin-client", True),
        ("f\"pip install 'tocsin[{extra}]'\"", True),
        ("needs `tocsin[vault]`", True),
        ("pipx install tocsin", True),
        ("uvx tocsin@latest serve", True),
        ("uv tool install tocsin", True),
        ("uv add tocsin_client", True),
        ("uv run --with tocsin-client job.py", True),
        ("pip install '.[aws]' && tocsin serve", False),
        ("`pip install .` installs tocsin", False),
        ("pip install tocsin-1.0.0-py3-none-any.whl", False),
        ("pip install 'tocsin[aws] @ git+https://git.example.com/tocsin.git'", False),
    ],
)
def test_the_pattern_recognizes_installation_by_name(text: str, by_name: bool) -> None:
    assert bool(BY_NAME.search(text)) == by_name


@pytest.mark.slow
def test_no_published_text_installs_tocsin_by_name() -> None:
    found = [
        f"{path.relative_to(ROOT)}: {match[0]}"
        for pattern in PUBLISHED
        for path in ROOT.glob(pattern)
        if path.is_file()
        for match in BY_NAME.finditer(path.read_text("utf-8", "replace").replace("\\\n", " "))
    ]
    assert found == []


def libraries(extra: str) -> list[str]:
    return [
        entry.partition(";")[0]
        for entry in requires("tocsin")
        if (marker := Requirement(entry).marker)
        and marker.evaluate({"extra": extra})
        and not marker.evaluate({"extra": ""})
    ]


@pytest.mark.parametrize("extra", EXTRAS)
@pytest.mark.parametrize(
    ("module", "uv", "installer"),
    [
        ("pip", "/opt/uv", "'/my env/python' -m pip install"),
        ("ensurepip", "/opt/uv", "/opt/uv pip install --python '/my env/python'"),
        ("ensurepip", None, "'/my env/python' -m ensurepip && '/my env/python' -m pip install"),
    ],
    ids=["pip", "uv", "neither"],
)
def test_the_message_installs_the_libraries_of_the_extra_into_this_environment(
    monkeypatch: pytest.MonkeyPatch, extra: str, module: str, uv: str | None, installer: str
) -> None:
    monkeypatch.setattr(sys, "executable", "/my env/python")
    monkeypatch.setattr(extras, "find_spec", {module: ModuleType(module)}.get)
    monkeypatch.setattr("shutil.which", {"uv": uv}.get)
    with pytest.raises(extras.MissingExtra, match=f"library is not .* the {extra} extra") as error:
        extras.require_extra(extra, "library")
    assert libraries(extra)
    assert str(error.value).endswith(f": {installer} {shlex.join(libraries(extra))}")
