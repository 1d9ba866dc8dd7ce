"""The route that serves the manual of this version, so that links to it need no internet."""

import mimetypes
import posixpath
import re
from functools import cache, lru_cache
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING

from fastapi import FastAPI
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.http.error_responses import RequestRejected

if TYPE_CHECKING:
    from markdown_it.token import Token

PREFIX = "/manual"
INDEX = "README.md"

_PACKAGE = Path(__file__).parents[2]
_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title} · Tocsin manual</title>
<link rel="icon" type="image/svg+xml" href="{root}../favicon.svg">
<style>
:root {{ color-scheme: light dark; --line: light-dark(#dde1e6, #363b42);
  --shade: light-dark(#f4f6f8, #20242a) }}
body {{ font: 16px/1.6 system-ui, sans-serif; max-width: 54rem; margin: 0 auto;
  padding: 0 1rem 4rem; overflow-wrap: break-word }}
nav {{ display: flex; gap: 1.5rem; padding: 0.9rem 0; border-bottom: 1px solid var(--line) }}
a {{ color: light-dark(#1f5691, #8dbdf2) }}
h1, h2, h3 {{ line-height: 1.25; margin: 1.6em 0 0.5em }}
code {{ font: 0.88em ui-monospace, monospace; background: var(--shade); padding: 0.1em 0.25em;
  border-radius: 4px }}
pre {{ background: var(--shade); padding: 0.8rem 1rem; border-radius: 6px; overflow-x: auto;
  line-height: 1.3 }}
pre code {{ padding: 0 }}
table {{ display: block; overflow-x: auto; border-collapse: collapse; font-size: 0.94em }}
th, td {{ border: 1px solid var(--line); padding: 0.35rem 0.7rem; text-align: left;
  vertical-align: top }}
th:empty {{ padding: 0 }}
img {{ max-width: 100% }}
</style>
<nav><a href="{root}{index}">Tocsin manual</a> <a href="{root}../">Web UI</a></nav>
<main>
{body}</main>
</html>
"""


def add_routes(app: FastAPI) -> None:
    """Add the public route for the manual's pages and pictures."""

    def manual_file(request: Request) -> Response:
        name = request.path_params["name"] or INDEX
        if name not in _files():
            raise RequestRejected(404, "not_found", f"the manual has no page {name[:100]!r}")
        if name.endswith(".md"):
            return Response(_render(name), media_type="text/html")
        media = mimetypes.guess_type(name)[0] if name.endswith((".png", ".svg")) else "text/plain"
        return Response(_files()[name].read_bytes(), media_type=media)

    app.add_route(f"{PREFIX}/{{name:path}}", manual_file, include_in_schema=False)


@cache
def _files() -> dict[str, Path]:
    """Return the manual's files by their path: those in the wheel, or else in the checkout."""
    root = _PACKAGE / "manual" if (_PACKAGE / "manual").is_dir() else _PACKAGE.parents[1]
    found = [root / INDEX, root / "CHANGELOG.md", *root.glob("docs/**/*")]
    return {path.relative_to(root).as_posix(): path for path in found if path.is_file()}


@lru_cache(maxsize=128)
def _render(name: str) -> str:
    from markdown_it import MarkdownIt

    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    tokens = markdown.parse(_files()[name].read_text("utf-8"))
    headings = []
    for index, token in enumerate(tokens):
        if token.type == "heading_open":
            headings.append(tokens[index + 1].content)
            # The same anchors as on GitHub.
            token.attrSet("id", re.sub(r"[^\w\- ]", "", headings[-1].lower()).replace(" ", "-"))
        elif token.children:
            token.children = _without_missing_files(token.children, name)
    return _PAGE.format(
        title=escape(headings[0].replace("`", "") if headings else name),
        root="../" * name.count("/") or "./",
        index=INDEX,
        body=markdown.renderer.render(tokens, markdown.options, {}),
    )


def _without_missing_files(tokens: "list[Token]", page: str) -> "list[Token]":
    """Drop pictures and disable links whose files are only in the repository."""
    kept = []
    for token in tokens:
        path = str(token.attrGet("href") or token.attrGet("src") or "").partition("#")[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), path))
        if path and ":" not in path and target not in _files():
            if token.type == "image":
                continue
            token.attrs.clear()
        kept.append(token)
    return kept
