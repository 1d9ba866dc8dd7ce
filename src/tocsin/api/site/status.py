"""``/status`` and ``/badge``: public monitor health, if enabled.

They show only names and health: no errors, addresses or owners.
"""

import time
from collections.abc import Sequence
from html import escape
from typing import Annotated, Literal, TypeAlias

from fastapi import FastAPI, Path, Request, Response

from tocsin.api.context import ApiContext
from tocsin.api.gate.needs import public
from tocsin.api.http.answers import json_answer
from tocsin.api.http.problems import Refused
from tocsin.domain.instant import format_instant
from tocsin.domain.monitors.model import Health
from tocsin.services.common.scope import Scope
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, Watched

KEPT = 10.0
"""Seconds for which an answer counts, however many ask."""

MOST = 1_000
"""Monitors of a page, what needs a look first."""

ALL = "*"
"""The name of the badge of all monitors of a namespace."""

Name: TypeAlias = Annotated[str, Path(min_length=1, max_length=120)]
Form: TypeAlias = Literal["svg", "json", "shields"]
States: TypeAlias = Literal["2", "3"]
"""Whether what is late is still up, or has a word of its own."""

_WORDS = {
    Health.DOWN: ("Down", "#b42318", "#f97066"),
    Health.UNKNOWN: ("Unknown", "#475467", "#98a2b3"),
    Health.LATE: ("Late", "#93370d", "#fdb022"),
    Health.NEW: ("No report yet", "#475467", "#98a2b3"),
    Health.PAUSED: ("Paused", "#475467", "#98a2b3"),
    Health.UP: ("Up", "#05603a", "#32d583"),
}
"""Each health in words, and its colour on white and on black."""

_STYLE = """
:root { color-scheme: light dark }
body { font: 16px/1.5 system-ui, sans-serif; max-width: 44rem; margin: 3rem auto; padding: 0 1rem }
h1 { font-size: 1.6rem; margin: 0 0 .25rem }
p { margin: 0 0 2rem; color: light-dark(#475467, #98a2b3) }
ul { list-style: none; margin: 0; padding: 0 }
li { display: flex; gap: 1rem; justify-content: space-between; padding: .6rem 0;
     border-top: 1px solid light-dark(#e4e7ec, #344054) }
li span:first-child { overflow-wrap: anywhere }
li span:last-child { white-space: nowrap; font-weight: 600 }
"""


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the status page and the badges of the namespaces that are public."""
    if not context.public_status:
        return
    kept: dict[str, tuple[float, Sequence[Watched]]] = {}

    async def monitors_of(namespace: str) -> Sequence[Watched]:
        if namespace not in context.public_status:
            raise Refused(404, "not_found", "there is no such page, or it is not public")
        known = kept.get(namespace)
        if known is None or known[0] < time.monotonic():
            service = context.services.monitors.within(Scope(namespace=namespace))
            query = MonitorQuery(sort=MonitorSort.HEALTH, limit=MOST, now=context.now())
            known = time.monotonic() + KEPT, (await service.page(query)).items
            kept[namespace] = known
        return known[1]

    async def page(namespace: str) -> Response:
        found = await monitors_of(namespace)
        headers = {"Cache-Control": f"public, max-age={KEPT:.0f}"}
        return Response(_page(found, context.now()), 200, headers, "text/html")

    @app.get("/status", include_in_schema=False)
    @public()
    async def get_first(request: Request) -> Response:
        del request
        return await page(context.public_status[0])

    @app.get("/status/{namespace}", include_in_schema=False)
    @public()
    async def get_status(namespace: Name) -> Response:
        return await page(namespace)

    @app.get("/badge/{namespace}/{name:path}.{form}", include_in_schema=False)
    @public()
    async def get_badge(namespace: Name, name: Name, form: Form, states: States = "3") -> Response:
        tag = name.removeprefix("tag:") if name.startswith("tag:") else None
        healths = [
            one.watch.health_at(context.now())
            for one in await monitors_of(namespace)
            if name in {ALL, one.monitor.name} or tag in one.monitor.spec.tags
        ]
        if not healths and name != ALL:
            raise Refused(404, "not_found", "no monitor has this name, and none this tag")
        if states == "2":
            healths = [Health.UP if one is Health.LATE else one for one in healths]
        headers = {"Cache-Control": "no-cache"}
        label = namespace if name == ALL else tag or name
        if form == "svg":
            # They come in the order in which they need a look.
            health = next(iter(healths), Health.UP)
            return Response(badge(label, health), 200, headers, "image/svg+xml")
        return json_answer(_figures(label, healths, shields=form == "shields"), 200, headers)


def _figures(label: str, healths: Sequence[Health], *, shields: bool) -> dict[str, object]:
    """A badge to be drawn by others: as shields.io takes it, or as counts."""
    down, late = healths.count(Health.DOWN), healths.count(Health.LATE)
    status = "down" if down else "late" if late else "up"
    if shields:
        colour = {"down": "critical", "late": "important", "up": "success"}[status]
        return {"schemaVersion": 1, "label": label, "message": status, "color": colour}
    return {"status": status, "total": len(healths), "grace": late, "down": down}


def _page(found: Sequence[Watched], now: int) -> str:
    down = sum(one.watch.health_at(now) is Health.DOWN for one in found)
    if down:
        title = f"{down:,} of {len(found):,} {'is' if down == 1 else 'are'} down"
    else:
        title = "Everything works" if found else "Nothing is watched here yet"
    rows = []
    for one in found:
        word, light, dark = _WORDS[one.watch.health_at(now)]
        name = escape(one.monitor.spec.title or one.monitor.name)
        style = f"color: light-dark({light}, {dark})"
        rows.append(f'<li><span>{name}</span><span style="{style}">{word}</span></li>')
    return (
        '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        '<meta http-equiv="refresh" content="60">\n'
        f"<title>{title}</title>\n<style>{_STYLE}</style>\n<h1>{title}</h1>\n"
        f"<p>As of {format_instant(now // 1_000 * 1_000)}</p>\n<ul>\n" + "\n".join(rows) + "\n</ul>"
    )


def badge(label: str, health: Health) -> str:
    """A badge as they stand in READMEs."""
    word, colour, _ = _WORDS[health]
    word = word.lower()
    # Wide enough for any letters of this size; `textLength` fits them in.
    left, right = (10 + 7 * len(text) for text in (label, word))
    name = escape(label)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{left + right}" height="20" role="img" '
        f'aria-label="{name}: {word}"><title>{name}: {word}</title>'
        f'<rect width="{left + right}" height="20" rx="3" fill="#344054"/>'
        f'<path d="M{left} 0h{right - 3}a3 3 0 0 1 3 3v14a3 3 0 0 1-3 3h-{right - 3}z" '
        f'fill="{colour}"/>'
        '<g fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11">'
        f'<text x="5" y="14" textLength="{left - 10}">{name}</text>'
        f'<text x="{left + 5}" y="14" textLength="{right - 10}">{word}</text></g></svg>'
    )
