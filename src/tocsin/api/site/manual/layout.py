"""The HTML around a page of the manual: the header with the search field, and the sidebar."""

from collections.abc import Iterator
from functools import lru_cache
from html import escape
from itertools import chain

from tocsin.api.site.manual.pages import (
    ALL_PAGES,
    INDEX,
    TUTORIAL,
    Link,
    Page,
    read_page,
    table_of_contents,
)

# All links are relative, so they also work below the path of a proxy. On a phone the sidebar is a
# popover, which needs no script.
_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title} · Tocsin manual</title>
<link rel="icon" type="image/svg+xml" href="{root}../favicon.svg">
<link rel="stylesheet" href="{root}manual.css">
{script}
<header>
<a class="skip" href="#content">Skip to content</a>
<button type="button" popovertarget="contents" aria-label="Contents">☰</button>
<a class="brand" href="{root}{index}" aria-label="Tocsin manual">
<img src="{root}../favicon.svg" alt="" width="24" height="24"><span>Tocsin manual</span></a>
{search}
<a class="app" href="{root}../">Web UI</a>
</header>
<nav id="contents" popover aria-label="Contents">
{contents}
</nav>
<main>
<article id="content">
{body}</article>
</main>
</html>
"""
# The script applies the web UI's colour scheme, so the first paint waits for it.
_SCRIPT = '<script type="module" blocking="render" src="{root}../{script}"></script>'
_SEARCH = """<form role="search" action="{root}search.json">
<input type="search" aria-label="Search the manual" placeholder="Search" autocomplete="off"
 autocapitalize="off" spellcheck="false" aria-keyshortcuts="/">
<div id="results" hidden><p role="status"></p><ol></ol></div>
</form>"""
_FIRST_PAGES = (
    Link(title="Introduction", target=INDEX),
    Link(title="Tutorial", target=TUTORIAL),
    Link(title="All pages", target=ALL_PAGES),
)
_CURRENT = 'aria-current="page"'


@lru_cache(maxsize=128)
def render_page(name: str, script: str | None) -> str:
    """Render a whole page. Without the path of the built ``script``, it has no search."""
    page, root = read_page(name), "../" * name.count("/") or "./"
    return _PAGE.format(
        title=escape(page.title),
        root=root,
        index=INDEX,
        script=_SCRIPT.format(root=root, script=script) if script else "",
        search=_SEARCH.format(root=root) if script else "",
        contents="\n".join(_render_contents(name, page, root)),
        body=page.html,
    )


def _render_contents(name: str, page: Page, root: str) -> Iterator[str]:
    """List the first part's pages, and fold the other parts except for the way to this page."""

    def entry(link: Link) -> str:
        start = f'<li><a href="{root}{link.target}"'
        if link.target != name:
            return f"{start}>{escape(link.title)}</a></li>"
        headings = "".join(
            f'<li><a href="{heading.target}">{escape(heading.title)}</a></li>'
            for heading in page.headings
        )
        below = f"<ul>{headings}</ul>" if headings else ""
        return f"{start} {_CURRENT}>{escape(link.title)}</a>{below}</li>"

    yield f"<ul>{''.join(map(entry, _FIRST_PAGES))}</ul>"
    (front, tasks), *parts = table_of_contents().items()
    yield _fold(front, f"<ul>{''.join(map(entry, chain(*tasks.values())))}</ul>", is_open=True)
    for part, subjects in parts:
        folds = (
            _fold(subject, f"<ul>{''.join(map(entry, links))}</ul>")
            for subject, links in subjects.items()
        )
        yield _fold(part, "".join(folds))


def _fold(title: str, content: str, *, is_open: bool = False) -> str:
    state = " open" if is_open or _CURRENT in content else ""
    return f"<details{state}><summary>{escape(title)}</summary>{content}</details>"
