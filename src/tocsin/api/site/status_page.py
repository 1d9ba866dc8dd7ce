"""The optional public status page (``/status``) and badges (``/badge``) for monitors.

They show only names and health: no errors, addresses or owners.
"""

import asyncio
from collections import Counter
from collections.abc import Container, Sequence
from html import escape
from typing import Annotated, Literal, TypeAlias

from fastapi import FastAPI, Path, Response

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.responses import json_response
from tocsin.domain.attention.public_health import (
    PublicHealth,
    format_status_headline,
    publish_health,
)
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.schedule.zones import describe_time
from tocsin.services.common.scope import CallerScope
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState

MAX_AGE: Millis = 10 * SECOND
"""How long pages and counts are cached."""

MAX_ROWS = 1_000
"""The maximum monitors on a page, worst first. The title and badges count all monitors."""

ALL = "*"
"""The name of the badge of all monitors of a namespace."""

Name: TypeAlias = Annotated[str, Path(min_length=1, max_length=120)]
Form: TypeAlias = Literal["svg", "json", "shields"]
States: TypeAlias = Literal["2", "3"]
"""Number of badge states: with 2, late counts as up."""

_HEALTH_STYLES = {
    Health.DOWN: ("Down", "#b42318", "#f97066"),
    Health.UNKNOWN: ("Unknown", "#475467", "#98a2b3"),
    Health.LATE: ("Late", "#93370d", "#fdb022"),
    Health.NEW: ("No report yet", "#475467", "#98a2b3"),
    Health.PAUSED: ("Paused", "#475467", "#98a2b3"),
    Health.UP: ("Up", "#05603a", "#32d583"),
}
"""Label, light-theme colour and dark-theme colour per health, worst first."""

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
    pages: dict[str, tuple[Millis, str]] = {}
    counts: dict[tuple[str, str | None], tuple[Millis, Counter[PublicHealth]]] = {}
    counting = asyncio.Lock()  # Visitors who come together share one count.

    def public_monitors(namespace: str) -> MonitorService:
        if namespace not in context.public_status:
            raise RequestRejected(404, "not_found", "there is no such page, or it is not public")
        return context.services.monitors.with_scope(CallerScope(namespace=namespace))

    async def cached_count(namespace: str, tag: str | None) -> Counter[PublicHealth]:
        async with counting:
            cached = counts.get((namespace, tag))
            if cached is None or abs(context.now() - cached[0]) > MAX_AGE:
                counted = await public_monitors(namespace).count_public_health(tag)
                cached = context.now(), counted
                if counted:  # Made-up tags must not fill the cache.
                    counts[namespace, tag] = cached
            return cached[1]

    async def status_page(namespace: str) -> Response:
        async with counting:
            cached, now = pages.get(namespace), context.now()
            if cached is None or abs(now - cached[0]) > MAX_AGE:
                monitors = public_monitors(namespace)
                query = MonitorQuery(sort=MonitorSort.HEALTH, limit=MAX_ROWS, now=now)
                listed, counted = await monitors.page(query), await monitors.count_public_health()
                restore = await context.services.restores.get()
                is_held = restore is not None and restore.is_held
                page = _render_page(listed.items, counted, now, is_held=is_held)
                cached = pages[namespace] = now, page
        headers = {"Cache-Control": f"public, max-age={MAX_AGE // SECOND}"}
        return Response(cached[1], 200, headers, "text/html")

    @app.get("/status", include_in_schema=False)
    @public_route()
    async def get_default_status() -> Response:
        return await status_page(context.public_status[0])

    @app.get("/status/{namespace}", include_in_schema=False)
    @public_route()
    async def get_status(namespace: Name) -> Response:
        return await status_page(namespace)

    @app.get("/badge/{namespace}/{name:path}.{form}", include_in_schema=False)
    @public_route()
    async def get_badge(namespace: Name, name: Name, form: Form, states: States = "3") -> Response:
        tag = name.removeprefix("tag:") if name.startswith("tag:") else None
        if name == ALL or tag is not None:
            counted = await cached_count(namespace, tag)
        else:
            found = await public_monitors(namespace).find(name)
            named = [found] if found is not None and found.monitor.name == name else []
            counted = Counter(_publish(entry, context.now()) for entry in named)
        if not counted and name != ALL:
            raise RequestRejected(404, "not_found", "no monitor has this name, and none this tag")
        headers = {"Cache-Control": "no-cache"}
        label = namespace if name == ALL else tag or name
        statuses, healths = Counter[Health](), {own.health for own in counted}
        for own, count in counted.items():
            statuses[own.status] += count
        if states == "2":
            healths = {Health.DOWN} if statuses[Health.DOWN] else healths - {Health.LATE}
            del statuses[Health.LATE]
        if form == "svg":
            return Response(render_badge(label, _worst(healths)), 200, headers, "image/svg+xml")
        stats = _badge_json(label, statuses, counted.total(), shields=form == "shields")
        return json_response(stats, 200, headers)


def _publish(found: MonitorWithState, now: Millis) -> PublicHealth:
    return publish_health(found.monitor.spec, found.state, now)


def _worst(healths: Container[Health]) -> Health:
    return next((health for health in _HEALTH_STYLES if health in healths), Health.UP)


def _badge_json(
    label: str, statuses: Counter[Health], total: int, *, shields: bool
) -> dict[str, object]:
    status = _worst(statuses).value
    if shields:
        colour = {"down": "critical", "late": "important", "up": "success"}[status]
        return {"schemaVersion": 1, "label": label, "message": status, "color": colour}
    down, late = statuses[Health.DOWN], statuses[Health.LATE]
    return {"status": status, "total": total, "grace": late, "down": down}


def _render_page(
    listed: Sequence[MonitorWithState],
    counted: Counter[PublicHealth],
    now: Millis,
    *,
    is_held: bool,
) -> str:
    title, rows = "Monitoring is on hold" if is_held else format_status_headline(counted), []
    for entry in sorted(listed, key=lambda entry: _publish(entry, now).health is not Health.DOWN):
        text, light, dark = _HEALTH_STYLES[_publish(entry, now).health]
        name = escape(entry.monitor.spec.title or entry.monitor.name)
        style = f"color: light-dark({light}, {dark})"
        rows.append(f'<li><span>{name}</span><span style="{style}">{text}</span></li>')
    if counted.total() > len(listed):
        rows.append(f"<li>and {counted.total() - len(listed):,} more</li>")
    return (
        '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        '<meta http-equiv="refresh" content="60">\n'
        f"<title>{title}</title>\n<style>{_STYLE}</style>\n<h1>{title}</h1>\n"
        f"<p>As of {describe_time(now, 'UTC')}</p>\n<ul>\n" + "\n".join(rows) + "\n</ul>"
    )


def render_badge(label: str, health: Health) -> str:
    """Render an SVG status badge."""
    state, colour, _ = _HEALTH_STYLES[health]
    state = state.lower()
    # Wide enough for any letters of this size; `textLength` fits them in.
    left, right = (10 + 7 * len(text) for text in (label, state))
    name = escape(label)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{left + right}" height="20" role="img" '
        f'aria-label="{name}: {state}"><title>{name}: {state}</title>'
        f'<rect width="{left + right}" height="20" rx="3" fill="#344054"/>'
        f'<path d="M{left} 0h{right - 3}a3 3 0 0 1 3 3v14a3 3 0 0 1-3 3h-{right - 3}z" '
        f'fill="{colour}"/>'
        '<g fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11">'
        f'<text x="5" y="14" textLength="{left - 10}">{name}</text>'
        f'<text x="{left + 5}" y="14" textLength="{right - 10}">{state}</text></g></svg>'
    )
