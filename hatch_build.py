"""Makes what archives have and Git has not: the built pages, and a README to be read elsewhere."""

import os
import re
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, suppress
from pathlib import Path
from types import ModuleType
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

ROOT = Path(__file__).parent
PAGES = ROOT / "src/tocsin/ui/static/index.html"


# Code, which stays as it is, or a link or picture with the path of a file.
LINK = re.compile(
    r"^```.*?^```|`[^`\n]*`|(?P<picture>!?)\[(?P<text>[^\]]*)\]\((?![a-z]+:|#)(?P<path>[^)\s]+)\)",
    re.DOTALL | re.MULTILINE,
)


class DescribeElsewhere(MetadataHookInterface):  # type: ignore[misc]  # hatchling is untyped here
    """Gives package indexes a README without paths, which lead nowhere there.

    They lead to the version's tag in the repository whose address is in ``TOCSIN_REPOSITORY``.
    Without that variable, their text stays and pictures go. Only a release sets it, so with it
    the page also begins with the command that installs the published package.
    """

    def update(self, metadata: dict[str, Any]) -> None:
        """Set ``readme`` and ``urls``."""
        repository = os.environ.get("TOCSIN_REPOSITORY", "").removesuffix("/")
        tag = f"v{metadata['version']}"
        urls = {
            "Repository": repository,
            "Documentation": f"{repository}/blob/{tag}/README.md#documentation",
            "Changelog": f"{repository}/blob/{tag}/CHANGELOG.md",
            "Issues": f"{repository}/issues",
        }
        metadata["urls"] = urls if repository else {}

        def elsewhere(found: re.Match[str]) -> str:
            if found["path"] is None:
                return found[0]
            picture, text, path = found["picture"], found["text"], found["path"]
            if not repository:
                return "" if picture else text
            return f"{picture}[{text}]({repository}/{'raw' if picture else 'blob'}/{tag}/{path})"

        text = LINK.sub(elsewhere, (ROOT / "README.md").read_text("utf-8"))
        if repository:
            install = f"pipx install tocsin=={metadata['version']}\ntocsin serve --demo"
            text = text.replace("\n\n", f"\n\n```sh\n{install}\n```\n\n", 1)
        metadata["readme"] = {"content-type": "text/markdown", "text": text}


class BuildUi(BuildHookInterface):  # type: ignore[type-arg,misc]  # hatchling is untyped here
    """Builds the pages first, unless an archive brings them along or it is an editable install."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Run before the files are collected."""
        if self.target_name == "wheel" and version != "editable":
            build_data["force_include"].update(_manual())
        if version == "editable" or _unwanted():
            return
        tools = _tools()
        if tools is None:
            if not PAGES.is_file():
                raise RuntimeError(
                    "neither the sources of the web UI nor its built pages are here; "
                    "TOCSIN_WITHOUT_UI=1 builds without them"
                )
            return
        try:
            with _printing_to_terminal():
                tools.build()
        except tools.Unable as error:
            raise RuntimeError(
                f"the web UI cannot be built: {error}; TOCSIN_WITHOUT_UI=1 builds without it"
            ) from error


@contextmanager
def _printing_to_terminal() -> Iterator[None]:
    """Show progress on the user's terminal, if there is one, because pip hides a build's output."""
    with ExitStack() as stack:
        with suppress(OSError):
            terminal = stack.enter_context(os.fdopen(os.open("/dev/tty", os.O_WRONLY), "w"))
            terminal.write("\n")  # The installer has left its own line unfinished.
            stack.enter_context(redirect_stderr(terminal))
        yield


def _manual() -> dict[str, str]:
    """The files of the manual, which a node serves, and their places."""
    found = [ROOT / "README.md", ROOT / "CHANGELOG.md", *ROOT.glob("docs/**/*")]
    return {
        str(path): f"tocsin/manual/{path.relative_to(ROOT).as_posix()}"
        for path in found
        if path.is_file()
    }


def _unwanted() -> bool:
    return os.environ.get("TOCSIN_WITHOUT_UI") == "1"


def _tools() -> ModuleType | None:
    """``tools/ui.py``; ``None`` where the sources of the pages are not here, or not wanted."""
    if _unwanted() or not (ROOT / "ui").is_dir():
        return None
    sys.path.insert(0, str(ROOT / "tools"))
    import ui

    return ui
