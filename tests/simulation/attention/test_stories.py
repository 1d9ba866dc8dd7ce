"""The API, the command line, the summary and the public pages agree on what is wrong."""

import re

import pytest

from tests.simulation.attention.stories import MONDAY, STORIES, play
from tests.simulation.attention.terminal import run_command
from tests.simulation.components.office import run
from tests.support.stories.installation import STORES


async def check_api(site, expected):
    shown = await site.api("GET", "/attention:summary")
    headline = shown["headline"]
    assert (headline["level"], headline["title"]) == (expected.level, expected.headline)
    assert expected.detail in headline["detail"]
    assert [item["title"] for item in shown["items"]] == expected.rows

    plain = (await site.api("GET", "/attention"))["items"]
    assert {item["kind"] for item in shown["items"]} <= {item["kind"] for item in plain}
    assert bool(plain) == bool(expected.rows)
    (namespace,) = (await site.api("GET", "/namespaces:summary"))["items"]
    assert namespace["headline"] == headline
    assert namespace["attention"] == sum("paused for" not in row for row in expected.rows)

    for path, (health, *reason) in expected.labels.items():
        if path.startswith("jobs"):
            found = (await site.api("GET", f"/{path}?include=health"))["health"]
        else:
            monitor = await site.api("GET", f"/{path}?include=condition")
            found = monitor["condition"] | {"state": monitor["health"]}
        assert [found["state"], found["label"], found["summary"]] == [health, *reason]


async def check_command_line(site, expected):
    status = await run_command(site, "status")
    assert status.splitlines()[1].split(maxsplit=1) == ["State", expected.headline]
    assert expected.detail in status
    listed = status.partition("NEEDS ATTENTION")[2].partition("\n\n")[0].splitlines()[1:]
    rows = [line for line in listed if not line.startswith((" ", "`")) and "paused for" not in line]
    troubles = [row for row in expected.rows if "paused for" not in row]
    assert len(rows) == len(troubles)
    assert all(
        row.split()[0] == title.split()[0] for row, title in zip(rows, troubles, strict=True)
    )
    assert [row for row in expected.rows if row not in troubles] == [
        line.partition(";")[0] for line in status.splitlines() if "paused for" in line
    ]
    assert expected.headline in await run_command(site, "namespaces")

    for path, (_, label, summary) in expected.labels.items():
        collection, name = path.split("/")
        table = await run_command(site, collection, "list")
        assert table.startswith("HEALTH")
        (row,) = (line for line in table.splitlines() if f"  {name}  " in f"{line}  ")
        assert row.startswith(label)
        assert (summary or "") in table
        details = await run_command(site, collection, "show", name)
        assert details.startswith(f"{name}  {label}")
        assert (summary or "") in "".join(details.splitlines()[:3])


async def check_public_pages(site, expected):
    async def get(path):
        return (await site.deployment.request("GET", path))[1]

    page = await get("/status")
    assert f"<h1>{expected.page}</h1>" in page
    rows = dict(re.findall(r"<li><span>(.*?)</span><span .*?>(.*?)</span>", page))
    listed = {row["name"]: row["health"] for row in (await site.api("GET", "/monitors"))["items"]}
    assert {name: word.lower() for name, word in rows.items()} == listed
    for name, health in listed.items():
        assert f": {health}</title>" in await get(f"/badge/default/{name}.svg")

    for name in {"*", *listed} - {"other"}:
        assert (await get(f"/badge/default/{name}.json"))["status"] == expected.badge
        assert (await get(f"/badge/default/{name}.shields"))["message"] == expected.badge
        two = await get(f"/badge/default/{name}.json?states=2")
        assert two["status"] == ("down" if expected.badge == "down" else "up")


def check_summary(site, expected):
    text = site.summaries().get(MONDAY, "")
    lines = [line for line in text.splitlines() if line.startswith("•")]
    assert len(lines) == len(expected.summary), text
    for line, parts in zip(lines, expected.summary, strict=True):
        assert all(part in line for part in parts), line


@pytest.mark.slow(
    except_for=[
        "a_failed_monitor_is_paused_and_resumed-sqlite",
        "a_monitor_reports_an_unusual_number-sqlite",
    ]
)
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("name", STORIES)
def test_every_view_agrees(name, store):
    async def story(site):
        await play(site, name)
        await check_api(site, STORIES[name])
        await check_command_line(site, STORIES[name])
        await check_public_pages(site, STORIES[name])
        check_summary(site, STORIES[name])

    run(story, store, public_status="default")
