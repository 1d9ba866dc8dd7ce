"""Puts the source of ``tocsin.client`` into the archives of this package, as ``tocsin_client``."""

import os
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

HERE = Path(__file__).resolve().parent


class NameRepository(MetadataHookInterface):
    """Takes the repository's address from ``TOCSIN_REPOSITORY``, as the server's package does."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Set ``urls``, and ``readme``, which in a release begins with the install command."""
        repository = os.environ.get("TOCSIN_REPOSITORY", "").removesuffix("/")
        metadata["urls"] = {"Repository": repository} if repository else {}
        text = (HERE / "README.md").read_text("utf-8")
        if repository:
            text = text.replace("\n\n", f"\n\n```sh\npip install {metadata['name']}\n```\n\n", 1)
        metadata["readme"] = {"content-type": "text/markdown", "text": text}


class TakeSource(BuildHookInterface):
    """Takes it from the repository; a source archive has it already."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002
        """Run before the files are collected."""
        if not (HERE / "tocsin_client").is_dir():
            build_data["force_include"][str(HERE.parent / "src/tocsin/client")] = "tocsin_client"
