"""The manual that a node serves, and the web UI's links to it."""

import re
from pathlib import Path
from urllib.parse import urldefrag, urljoin

import pytest

UI = Path(__file__).parents[3] / "ui/src"
START = "http://tocsin.test/manual/"


def links(html):
    return re.findall(r'(?:href|src)="([^"]+)"', html.partition("<main>")[2])


async def test_every_link_leads_to_a_page_and_a_heading(api):
    table = (UI / "components/ManualLink.tsx").read_text()
    of_the_ui = dict(re.findall(r'^  "?(\w*)"?: "(.+)",$', table, re.MULTILINE))
    routes = "".join(path.read_text() for path in UI.rglob("routes.ts*"))
    assert set(re.findall(r'path: "(\w[\w-]*)', routes)) - {"sign-in"} <= of_the_ui.keys()

    waiting, pages = [START, *(f"{START}docs/{one}" for one in of_the_ui.values())], {}
    while waiting:
        url, anchor = urldefrag(waiting.pop())
        if url not in pages:
            response = await api.client.get(url)
            assert response.status_code == 200, url
            pages[url] = response.text if "html" in response.headers["content-type"] else ""
            waiting += [urljoin(url, one) for one in links(pages[url]) if ":" not in one]
            assert not re.search(r'src="\w+:', pages[url]), url
        assert not anchor or f'id="{anchor}"' in pages[url], (url, anchor)
    manual = {
        f"{START}{one.relative_to(UI.parents[1])}" for one in UI.parents[1].glob("docs/**/*.md")
    }
    assert manual <= pages.keys()


@pytest.mark.parametrize("name", ["pyproject.toml", "docs/%2e%2e/uv.lock", "docs", "%2fetc/passwd"])
async def test_nothing_else_is_served(api, name):
    assert (await api.client.get(START + name)).status_code == 404
