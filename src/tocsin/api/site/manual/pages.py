"""The manual's Markdown files, as HTML, as a table of contents and as text to search."""

import posixpath
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from markdown_it import MarkdownIt
    from markdown_it.token import Token

INDEX = "README.md"
TUTORIAL = "docs/tutorial.md"
ALL_PAGES = "docs/README.md"

_PACKAGE = Path(__file__).parents[3]
_FOR_CONTRIBUTORS = re.compile(r"docs/internals/(?!performance\.md)")
_LEADING_COMMENT = re.compile(r"\A<!--.*?-->", re.DOTALL)
_TABLE_ROW = re.compile(r"^\| ([^|]+) \| (.+) \|$", re.MULTILINE)
_LINK = re.compile(r"\[([^\][]+)\]\(([^()[]+)\)")


@dataclass(frozen=True, kw_only=True, slots=True)
class Link:
    """A link, or an entry of a table of contents: a page's path, or a heading's anchor."""

    title: str
    target: str


@dataclass(frozen=True, kw_only=True, slots=True)
class Page:
    """A page of the manual."""

    title: str
    headings: Sequence[Link]
    """Those of the second level."""
    html: str


@dataclass(frozen=True, kw_only=True, slots=True)
class Section:
    """The text below one heading, which a search finds as a whole."""

    page: str
    heading: str
    """Empty for the text below the page's title."""
    links: Sequence[str]
    """The text of each link in the manual that leads here."""
    url: str
    """Relative to the manual's root."""
    text: str


@cache
def manual_files() -> Mapping[str, Path]:
    """Return the served files by their path: those in the wheel, or else in the checkout."""
    root = _PACKAGE / "manual" if (_PACKAGE / "manual").is_dir() else _PACKAGE.parents[1]
    found = [root / INDEX, root / "CHANGELOG.md", *sorted(root.glob("docs/**/*"))]
    files = {path.relative_to(root).as_posix(): path for path in found if path.is_file()}
    return {name: path for name, path in files.items() if not _FOR_CONTRIBUTORS.match(name)}


@cache
def table_of_contents() -> Mapping[str, Mapping[str, Sequence[Link]]]:
    """Return the pages by part and subject, as the tables of ``ALL_PAGES`` list them."""
    tables = manual_files()[ALL_PAGES].read_text("utf-8")
    parts: dict[str, dict[str, list[Link]]] = {}
    for table in tables.split("\n## ")[1:]:
        part = table.partition("\n")[0]
        for subject, cell in _TABLE_ROW.findall(table):
            for title, relative in _LINK.findall(cell):
                path = posixpath.normpath(posixpath.join(ALL_PAGES, "..", relative))
                if path in manual_files():
                    link = Link(title=title.replace("`", ""), target=path)
                    parts.setdefault(part, {}).setdefault(subject, []).append(link)
    return parts


def read_page(name: str) -> Page:
    """Render one of the Markdown files."""
    markdown, tokens = _markdown(), _parse(name)
    _label_cells(tokens)
    headings = [
        (token.tag, Link(title=_plain_text(content), target=f"#{token.attrGet('id')}"))
        for token, content in pairwise(tokens)
        if token.type == "heading_open"
    ]
    html = markdown.renderer.render(tokens, markdown.options, {})
    return Page(
        title=headings[0][1].title if headings else name,
        headings=[link for tag, link in headings if tag == "h2"],
        # These may scroll sideways, which a keyboard can do only if they take the focus.
        html=re.sub(r"<(pre|table)>", r'<\1 tabindex="0">', html),
    )


def search_sections() -> Iterator[Section]:
    """Yield the sections of all pages."""
    pages = {name: _parse(name) for name in manual_files() if name.endswith(".md")}
    link_texts = defaultdict(list)
    for name, tokens in pages.items():
        for link in _links(tokens, name):
            link_texts[link.target].append(link.title)
    for name, tokens in pages.items():
        starts = [index for index, token in enumerate(tokens) if token.type == "heading_open"]
        for start, end in pairwise([*starts, len(tokens)]):
            is_first = start == starts[0]
            url = name if is_first else f"{name}#{tokens[start].attrGet('id')}"
            yield Section(
                page=_plain_text(tokens[starts[0] + 1]),
                heading="" if is_first else _plain_text(tokens[start + 1]),
                links=link_texts[url],
                url=url,
                text=" ".join(" ".join(map(_plain_text, tokens[start + 2 : end])).split()),
            )


@cache
def _markdown() -> MarkdownIt:
    from markdown_it import MarkdownIt  # Most nodes never show the manual.

    return MarkdownIt("commonmark", {"html": False}).enable("table")


def _parse(name: str) -> list[Token]:
    tokens = _markdown().parse(_LEADING_COMMENT.sub("", manual_files()[name].read_text("utf-8")))
    for token, following in pairwise(tokens):
        if token.type == "heading_open":
            # The same anchors as on GitHub.
            anchor = re.sub(r"[^\w\- ]", "", following.content.lower()).replace(" ", "-")
            token.attrSet("id", anchor)
        elif token.children:
            token.children = _without_missing_files(token.children, name)
    return tokens


def _links(tokens: list[Token], page: str) -> Iterator[Link]:
    """Yield a page's links, with targets that are relative to the manual's root."""
    target, title = "", ""
    for token in (child for parent in tokens for child in parent.children or ()):
        if token.type == "link_open":
            target, title = str(token.attrGet("href") or ""), ""
        elif token.type != "link_close":
            title += token.content
        elif target:
            path = page + target if target[0] == "#" else posixpath.join(page, "..", target)
            yield Link(title=title, target=posixpath.normpath(path))


def _label_cells(tokens: list[Token]) -> None:
    """Give table cells the name of their column, for phones, which show them one below another."""
    columns: list[str] = []
    remaining: Iterator[str] = iter(())
    for token, content in pairwise(tokens):
        if token.type == "table_open":
            columns = []
        elif token.type == "th_open":
            columns.append(_plain_text(content))
        elif token.type == "tr_open":
            remaining = iter(columns)
        elif token.type == "td_open" and (label := next(remaining)):
            token.attrSet("data-label", label)


def _plain_text(token: Token) -> str:
    if token.type == "inline":
        return "".join(map(_plain_text, token.children or ()))
    return {"softbreak": " ", "tr_close": "·"}.get(token.type, token.content)


def _without_missing_files(tokens: list[Token], page: str) -> list[Token]:
    """Drop pictures and disable links whose files are only in the repository."""
    kept = []
    for token in tokens:
        path = str(token.attrGet("href") or token.attrGet("src") or "").partition("#")[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), path))
        if path and ":" not in path and target not in manual_files():
            if token.type == "image":
                continue
            token.attrs.clear()
        kept.append(token)
    return kept
