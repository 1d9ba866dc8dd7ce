"""Editors and type checkers see the names that both packages load lazily."""

import re
import shutil
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import jedi
import pytest

import tocsin
import tocsin.client
from tests.support.delivery.refused import REFUSED

pytestmark = pytest.mark.slow

SOURCE = Path(tocsin.__file__).parent
NAMES = {
    "tocsin_client": {*tocsin.client.__all__, "__version__"},
    "tocsin": {
        *tocsin.client.__all__,
        "__version__",
        "Node",
        "scheduled",
        "run_later",
        "APSCHEDULER_DEFAULTS",
    },
}


@pytest.fixture
def project(tmp_path):
    """A folder with ``tocsin_client`` as its wheel has it."""
    shutil.copytree(SOURCE / "client", tmp_path / "tocsin_client")
    return tmp_path


@pytest.mark.parametrize("package", NAMES)
def test_an_editor_completes_names_and_methods(project, monkeypatch, package):
    monkeypatch.setattr(jedi.settings, "cache_directory", str(project / "cache"))

    def completions(code):
        environment = jedi.InterpreterEnvironment()
        script = jedi.Script(code, project=jedi.Project(project), environment=environment)
        return {completion.name for completion in script.complete()}

    assert NAMES[package] <= completions(f"from {package} import ")
    assert NAMES[package] <= completions(f"import {package}\n{package}.")
    assert "trigger" in completions(f"from {package} import Client\nClient().jobs.")


def test_a_type_checker_rejects_typos_and_nothing_else(project):
    (project / "program.py").write_text(
        "".join(
            f"import {package}\nfrom {package} import Clinet, {', '.join(names)}\n"
            f"{package}.schedule\n"
            for package, names in NAMES.items()
        )
    )
    # Only the stubs are followed, which saves checking the whole server.
    (project / "mypy.ini").write_text(f"[mypy]\nfollow_imports=skip\nmypy_path={SOURCE.parent}\n")
    command = [sys.executable, "-m", "mypy", "--no-implicit-reexport", "program.py"]
    output = subprocess.run(
        command, cwd=project, capture_output=True, text=True, check=False
    ).stdout
    assert re.findall(r'attribute "(\w+)"', output) == ["Clinet", "schedule"] * 2, output


def test_dir_lists_the_lazy_names():
    for module, names in ((tocsin, NAMES["tocsin"]), (tocsin.client, NAMES["tocsin_client"])):
        assert names <= set(dir(module))
        assert all(hasattr(module, name) for name in dir(module))
        assert module.__version__ == version("tocsin")


async def test_the_async_client_has_every_method_of_the_sync_one():
    assert {name for name in vars(tocsin.Client) if name[0] != "_"} <= set(dir(tocsin.AsyncClient))
    client = tocsin.AsyncClient(f"http://127.0.0.1:{REFUSED}", key="key")
    await client.close()
    with pytest.raises(RuntimeError, match="closed"):
        await client.jobs.get("nightly")
