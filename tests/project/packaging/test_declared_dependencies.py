"""Every third-party package that the source imports is declared, not merely installed with one."""

import ast
import importlib.metadata
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet

ROOT = Path(__file__).parents[3]

# Only a Django application loads this middleware, and the application brings Django.
DJANGO_MIDDLEWARE = ROOT / "src/tocsin/client/django.py"

# Likewise, `watch` loads an adapter only for the library whose object it was given.
ADAPTED = {"celery", "redbeat", "apscheduler", "django", "django_apscheduler"}


def declared_modules(pyproject: Path) -> set[str]:
    """The modules of the dependencies and extras, by full name: `google` has several owners."""
    project = tomllib.loads(pyproject.read_text())["project"]
    groups = [project["dependencies"], *project.get("optional-dependencies", {}).values()]
    return {
        ".".join([*file.parts[:-1], file.name.partition(".")[0]]).removesuffix(".__init__")
        for group in groups
        for requirement in group
        for file in importlib.metadata.files(Requirement(requirement).name) or ()
        if file.suffix in {".py", ".so"}
    }


def imports(path: Path) -> Iterator[tuple[str, ...]]:
    """For each absolute import, the names that its module can have."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from ((alias.name,) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield from ((node.module, f"{node.module}.{alias.name}") for alias in node.names)


@pytest.mark.parametrize(
    ("pyproject", "source"),
    [("pyproject.toml", "src/tocsin"), ("client/pyproject.toml", "src/tocsin/client")],
)
def test_every_imported_package_is_declared(pyproject: str, source: str) -> None:
    declared = declared_modules(ROOT / pyproject)
    undeclared = {
        names[0]: str(path.relative_to(ROOT))
        for path in (ROOT / source).rglob("*.py")
        if path != DJANGO_MIDDLEWARE
        for names in imports(path)
        if names[0].partition(".")[0] not in {"tocsin", *ADAPTED, *sys.stdlib_module_names}
        and declared.isdisjoint(names)
    }
    assert undeclared == {}


def allowed_versions(pyproject: str, name: str) -> SpecifierSet:
    declared = tomllib.loads((ROOT / pyproject).read_text())["project"]["dependencies"]
    return next(needed.specifier for needed in map(Requirement, declared) if needed.name == name)


@pytest.mark.parametrize("pyproject", ["pyproject.toml", "client/pyproject.toml"])
def test_httpx_1_which_has_another_api_is_excluded(pyproject: str) -> None:
    allowed = allowed_versions(pyproject, "httpx")
    assert [*allowed.filter(["0.28.1", "1.0.dev3", "1.0"], prereleases=True)] == ["0.28.1"]


def test_the_redis_library_may_be_one_that_arq_accepts() -> None:
    """The embedded scheduler shares its environment with the application. arq needs redis<6."""
    assert "5.2.1" in allowed_versions("pyproject.toml", "redis")
