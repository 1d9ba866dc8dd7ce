"""Read the files in ``deploy`` and the commands of their manual."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

ROOT = Path(__file__).parents[3]
DEPLOY = ROOT / "deploy"
KUBERNETES = DEPLOY / "kubernetes"


def read(path: Path) -> Any:
    return yaml.safe_load(path.read_text(encoding="utf-8"))


def nodes() -> list[str]:
    """The nodes of the Compose file."""
    return [name for name in read(DEPLOY / "compose.yaml")["services"] if name.startswith("tocsin")]


def manifest(name: str) -> Any:
    return read(KUBERNETES / f"{name}.yaml")


def pod() -> dict[str, Any]:
    loaded: dict[str, Any] = manifest("deployment")["spec"]["template"]
    return loaded


def shell(heading: str, page: str = "deployment") -> str:
    """The first commands to copy below a heading of the documentation."""
    text = next(ROOT.glob(f"docs/*/{page}.md")).read_text(encoding="utf-8")
    return text.split(f"\n## {heading}\n")[1].split("\n```sh\n")[1].split("```")[0]


def with_defaults(environment: Mapping[str, str | None]) -> dict[str, str]:
    """The variables of a Compose service that have a value when no setting is given."""
    return {
        name: re.sub(r"^\$\{\w+:-(.*)\}$", r"\1", value)
        for name, value in environment.items()
        if value
    }


def dockerfile() -> str:
    """The Dockerfile with continued lines joined."""
    return (ROOT / "Dockerfile").read_text(encoding="utf-8").replace("\\\n", " ")


def instruction(name: str) -> list[str]:
    return re.findall(rf"^{name} +(.*)$", dockerfile(), flags=re.MULTILINE)
