"""The package metadata that the build backend produces."""

import json
import re
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import pytest

from tests.support.processes.installing import BY_NAME, UV
from tests.support.processes.process import INSTALLER_ENVIRONMENT

ROOT = Path(__file__).parents[3]
LINKS = re.compile(r"\]\(([^)\s]+)\)")


def described(folder: Path, repository: str = "") -> dict[str, Any]:
    """The metadata that is built; the backend refuses classifiers that no index knows."""
    command = [UV, "tool", "run", "--quiet", "--from", "hatchling>=1.27", "hatchling", "metadata"]
    env = INSTALLER_ENVIRONMENT | {"TOCSIN_REPOSITORY": repository}
    ended = subprocess.run(
        command, env=env, cwd=folder, capture_output=True, text=True, check=False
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
    metadata = described(project)
    readme = metadata["readme"]
    assert not metadata.get("urls")
    assert readme["content-type"] == "text/markdown"
    assert LINKS.findall(readme["text"]) == []
    assert "job scheduler" in readme["text"]
    assert "[Apache-2.0]" not in readme["text"]


def test_links_and_pictures_lead_to_the_repository_where_it_has_an_address(project: Path) -> None:
    at = "https://git.example.com/tocsin"
    metadata = described(project, f"{at}/")
    assert metadata["urls"]["Repository"] == at
    assert "Development Status :: 4 - Beta" in metadata["classifiers"]
    links, tag = LINKS.findall(metadata["readme"]["text"]), f"v{metadata['version']}"
    assert f"{at}/blob/{tag}/docs/usage/install.md" in links
    assert f"{at}/raw/{tag}/docs/images/overview.png" in links
    assert len(links) == len(LINKS.findall((ROOT / "README.md").read_text()))
    for link in links:
        path = re.sub(rf"^{at}/(blob|raw)/{tag}/|#.*", "", link)
        assert (ROOT / path).is_file(), link


@pytest.mark.slow
def test_the_page_of_a_release_begins_with_its_install_command(project: Path) -> None:
    (project / "README.md").write_text("# Tocsin\n\nA scheduler.\n")
    metadata = described(project, "https://git.example.com/tocsin")
    title, install, rest = metadata["readme"]["text"].split("\n\n")
    assert (title, rest) == ("# Tocsin", "A scheduler.\n")
    assert install.splitlines()[1] == f"pipx install tocsin=={metadata['version']}"
    client = described(ROOT / "client", "https://git.example.com/tocsin")["readme"]["text"]
    assert client.startswith("# tocsin-client\n\n```sh\npip install tocsin-client\n")


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "client"])
def test_only_the_page_of_a_release_installs_by_name(folder: str) -> None:
    assert not BY_NAME.search(described(ROOT / folder)["readme"]["text"])
    release = described(ROOT / folder, "https://git.example.com/tocsin")
    assert BY_NAME.search(release["readme"]["text"])


def test_code_in_the_readme_stays_as_it_is(project: Path) -> None:
    code = "```python\nhandlers[kind](event)\n```"
    (project / "README.md").write_text(f"{code}\n`x[0](y)` and [a page](docs/usage/api.md)\n")
    text = described(project)["readme"]["text"]
    assert text == f"{code}\n`x[0](y)` and a page\n"


def test_the_client_package_is_independent_of_the_server() -> None:
    client = described(ROOT / "client", "https://git.example.com/tocsin")
    assert not [link for link in LINKS.findall(client["readme"]["text"]) if "://" not in link]
    server = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert [client[name] for name in ("version", "license", "requires-python")] == [
        server["version"],
        server["license"],
        ">=3.10",
    ]
    assert client["urls"] == {"Repository": "https://git.example.com/tocsin"}
    assert "Development Status :: 4 - Beta" in client["classifiers"]
    assert (ROOT / "client/LICENSE").read_text() == (ROOT / "LICENSE").read_text()
