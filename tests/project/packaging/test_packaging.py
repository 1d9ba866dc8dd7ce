"""Installation from the archives and from the repository. Only the latter needs Node.js."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path
from urllib.parse import urljoin

import pytest

from tests.support.processes.installing import UV, run
from tests.support.processes.process import INSTALLER_ENVIRONMENT, Tocsin

ROOT = Path(__file__).parents[3]

PAGE = "made by Node.js "


@pytest.fixture
def old_node(tmp_path: Path) -> dict[str, str]:
    """The environment of a machine whose Node.js is one that the bundler does not support."""
    programs = tmp_path / "programs"
    programs.mkdir()
    (programs / "node").write_text("#!/bin/sh\necho v22.11.0\n")
    (programs / "node").chmod(0o755)
    return INSTALLER_ENVIRONMENT | {"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"}


def run_in_terminal(*command: str, env: dict[str, str]) -> str:
    """Run a command in a terminal of its own, and return what that shows."""
    program = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)"
    spawn = [sys.executable, "-c", program, *command]
    ended = subprocess.run(spawn, env=env, input="", capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout
    return ended.stdout


class Installed(Tocsin):
    """A node of the program in ``installed`` below its home."""

    def command(self) -> list[str]:
        """The command line."""
        program = self.home / "installed/bin/tocsin"
        return [str(program), *super().command()[1:]]


@pytest.mark.exhaustive
@pytest.mark.needs("ui")
def test_the_archives_hold_the_program_with_its_web_ui(
    tmp_path: Path, old_node: dict[str, str]
) -> None:
    python = ("--quiet", "--python", sys.executable)
    # First the source archive, and the wheel from that.
    run(UV, "build", *python, "--out-dir", str(tmp_path), str(ROOT), cwd=tmp_path, env=old_node)
    (archive,) = tmp_path.glob("*.tar.gz")
    (wheel,) = tmp_path.glob("*.whl")
    with tarfile.open(archive) as content:
        top = {name.split("/")[1] for name in content.getnames()}
    assert top == {
        *("src", "hatch_build.py", "pyproject.toml", "PKG-INFO", ".gitignore"),
        *("README.md", "LICENSE", "CHANGELOG.md", "docs"),
    }

    names = zipfile.ZipFile(wheel).namelist()
    assert {"tocsin/ui/static/index.html", "tocsin/client/__init__.py"} <= set(names)
    # No file that the client's own package has too.
    assert {name.split("/")[0] for name in names if ".dist-info/" not in name} == {"tocsin"}
    sources = [name for name in names if "node_modules" in name or name.endswith((".ts", ".tsx"))]
    assert all(name.startswith("tocsin/manual/") for name in sources)

    export = ("export", "--quiet", "--frozen", "--no-dev", "--no-emit-project", "--no-hashes")
    locked = tmp_path / "locked.txt"
    locked.write_text(run(UV, *export, cwd=ROOT))
    installed = str(tmp_path / "installed")
    run(UV, "venv", *python, installed, cwd=tmp_path)
    run(
        *(UV, "pip", "install", "--quiet", "--python", installed),
        *("--constraint", str(locked), str(wheel)),
        cwd=tmp_path,
    )
    # The first import compiles every dependency, which must not count against the start timeout.
    compile_modules = "import tocsin.cli.main, tocsin.node.start, alembic.command"
    run(f"{installed}/bin/python", "-Ic", compile_modules, cwd=tmp_path)
    node = Installed(tmp_path)
    try:
        node.start()
        page = node.client.get("/")
        assert page.headers["content-type"].startswith("text/html")
        (script,) = re.findall(r'<script type="module"[^>]* src="([^"]+)"', page.text)
        served = node.client.get(script)
        assert served.status_code == 200
        assert "javascript" in served.headers["content-type"]
        (first,) = re.findall(r'href="(/assets/first-[^"]+\.js)"', page.text)
        served = node.client.get(first)
        assert served.headers["content-encoding"] == "gzip"
        assert len(served.content) > 100_000
        manual = node.client.get("/manual/").text
        assert 'href="./docs/usage/install.md"' in manual.partition("<main>")[0]
        needed = re.findall(r'<(?:script|img|link) [^>]*(?:src|href)="([^"]+)"', manual)
        assert {Path(path).suffix for path in needed} == {".js", ".css", ".svg", ".png"}
        for path in [*needed, "search.json", "docs/usage/install.md"]:
            assert node.client.get(urljoin("/manual/", path)).status_code == 200, path
        assert node.terminate() == 0
    finally:
        node.close()


def test_the_client_is_installed_and_works_without_the_server(tmp_path: Path) -> None:
    python = ("--quiet", "--python", sys.executable)
    run(UV, "build", *python, "--out-dir", str(tmp_path), str(ROOT / "client"), cwd=tmp_path)
    (wheel,) = tmp_path.glob("*.whl")
    with zipfile.ZipFile(wheel) as content:
        names = [name for name in content.namelist() if ".dist-info/" not in name]
    assert {"tocsin_client/py.typed", "tocsin_client/__init__.pyi"} <= set(names)
    assert all(re.fullmatch(r"tocsin_client/.*\.(pyi?|typed)", name) for name in names)
    run(UV, "venv", *python, "installed", cwd=tmp_path)
    run(UV, "pip", "install", "--quiet", "--python", "installed", str(wheel), cwd=tmp_path)
    program = """
import sys
from tocsin_client import verify
assert "httpx" not in sys.modules
from tocsin_client import *
import httpx
http = httpx.Client(transport=httpx.MockTransport(lambda _: httpx.Response(404)))
print(Client("tocsin.test", http=http).jobs.find("nightly"))
"""
    assert run("installed/bin/python", "-Ic", program, cwd=tmp_path) == "None\n"


@pytest.mark.needs("git")
def test_an_installation_from_the_repository_builds_the_web_ui(tmp_path: Path) -> None:
    """Its real build, of a page that takes one small package and tells what made it."""
    repository = tmp_path / "repository"
    for name in (
        *("pyproject.toml", "hatch_build.py", "README.md", "LICENSE", ".gitignore"),
        *("tools/ui.py", "src/tocsin/__init__.py"),
        *("ui/index.html", "ui/vite.config.ts", "ui/tsconfig.json"),
    ):
        copy = repository / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, copy)
    maker = {"name": "maker", "version": "1.0.0"}
    pages = {
        "name": "ui",
        "version": "1.0.0",
        "engines": json.loads((ROOT / "ui/package.json").read_text())["engines"],
        "dependencies": {"maker": "file:maker"},
        "scripts": {"build": "node --eval 'require(\"maker\")'"},
    }
    found = {"": pages, "maker": maker, "node_modules/maker": {"resolved": "maker", "link": True}}
    lock = {"name": "ui", "version": "1.0.0", "lockfileVersion": 3, "packages": found}
    ui = repository / "ui"
    (ui / "maker").mkdir()
    (ui / "package.json").write_text(json.dumps(pages))
    (ui / "package-lock.json").write_text(json.dumps(lock))
    (ui / "maker/package.json").write_text(json.dumps(maker))
    (ui / "maker/index.js").write_text(
        'const fs = require("fs"), to = "../src/tocsin/ui/static";\n'
        "fs.mkdirSync(to, { recursive: true });\n"
        f'fs.writeFileSync(`${{to}}/index.html`, "{PAGE}" + process.version);\n'
    )
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    run("git", "init", "--quiet", cwd=repository)
    run("git", "add", ".", cwd=repository)
    run("git", *author, "commit", "--quiet", "--message", "All", cwd=repository)

    installed = tmp_path / "installed"
    shown = run_in_terminal(
        *(UV, "pip", "install", "--quiet", "--python", sys.executable, "--no-deps"),
        *("--target", str(installed), f"git+{repository.as_uri()}"),
        env=INSTALLER_ENVIRONMENT | {"PATH": os.environ["PATH"]},
    )
    assert "Building the web UI" in shown, "installers hide what a build prints"
    page = (installed / "tocsin/ui/static/index.html").read_text()
    assert page == PAGE + run("node", "--version", cwd=tmp_path).strip()
