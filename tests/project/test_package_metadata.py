"""The package metadata that the build backend produces."""

import json
import re
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import pytest

from tests.support.installing import UV
from tests.support.process import INSTALLER_ENVIRONMENT

ROOT = Path(__file__).parents[2]
LINKS = re.compile(r"\]\(([^)\s]+)\)")


def described(folder: Path) -> dict[str, Any]:
    """The metadata that is built; the backend refuses classifiers that no index knows."""
    command = [UV, "tool", "run", "--quiet", "--from", "hatchling>=1.27", "hatchling", "metadata"]
    ended = subprocess.run(
        command, env=INSTALLER_ENVIRONMENT, cwd=folder, capture_output=True, text=True, check=False
    )
    assert ended.returncode == 0, ended.stderr
    found: dict[str, Any] = json.loads(ended.stdout)
    return found


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """What the metadata of the server's package is made of, to be changed."""
    for name in ("pyproject.toml", "hatch_build.py", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, tmp_path)
    return tmp_path


def test_the_readme_has_no_broken_links(project: Path) -> None:
    readme = described(project)["readme"]
    assert readme["content-type"] == "text/markdown"
    assert LINKS.findall(readme["text"]) == []
    assert "retries what fails" in readme["text"]
    assert "[Apache-2.0]" not in readme["text"]


def test_links_and_pictures_lead_to_the_repository_where_it_has_an_address(project: Path) -> None:
    settings = project / "pyproject.toml"
    address = '[project.urls]\nRepository = "https://git.example.com/tocsin/"\n\n[project.scripts]'
    settings.write_text(settings.read_text().replace("[project.scripts]", address))
    text = described(project)["readme"]["text"]
    links = LINKS.findall(text)
    at = "https://git.example.com/tocsin"
    assert f"{at}/blob/HEAD/docs/operations/configuration.md#limits" in links
    assert f"{at}/raw/HEAD/docs/images/overview.png" in links
    assert len(links) == len(LINKS.findall((ROOT / "README.md").read_text()))
    for link in links:
        path = re.sub(rf"^{at}/(blob|raw)/HEAD/|#.*", "", link)
        assert (ROOT / path).is_file(), link


def test_code_in_the_readme_stays_as_it_is(project: Path) -> None:
    code = "```python\nhandlers[kind](event)\n```"
    (project / "README.md").write_text(f"{code}\n`x[0](y)` and [a page](docs/usage/api.md)\n")
    text = described(project)["readme"]["text"]
    assert text == f"{code}\n`x[0](y)` and a page\n"


def test_the_client_package_is_independent_of_the_server() -> None:
    client = described(ROOT / "client")
    assert not [link for link in LINKS.findall(client["readme"]["text"]) if "://" not in link]
    server = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert [client[name] for name in ("version", "license", "requires-python")] == [
        server["version"],
        server["license"],
        ">=3.10",
    ]
    assert client.get("urls") == server.get("urls")
    assert (ROOT / "client/LICENSE").read_text() == (ROOT / "LICENSE").read_text()
