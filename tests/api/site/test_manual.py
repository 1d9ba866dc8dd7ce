"""The manual that a node serves, and the web UI's links to it."""

import re
from pathlib import Path
from urllib.parse import urldefrag, urljoin

import pytest

from tocsin.api.site.manual.moved_sections import MOVED_SECTIONS
from tocsin.api.site.manual.routes import _MOVED

UI = Path(__file__).parents[3] / "ui/src"
START = "http://tocsin.test/manual/"
RELEASED_ADDRESSES = (
    (UI.parents[1] / "tests/integration/released/manual_addresses.txt").read_text().split()
)
"""The pages that any release has served, and the sections to which its web UI linked."""
FOR_CONTRIBUTORS = {
    f"docs/internals/{name}.md" for name in ("design", "recipes", "releasing", "testing")
}
SERVED = {
    str(page.relative_to(UI.parents[1])) for page in UI.parents[1].glob("docs/**/*.md")
} - FOR_CONTRIBUTORS


def links(html):
    return re.findall(r'(?:href|src)="([^"]+)"', html.partition("<main>")[2])


@pytest.mark.slow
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
    assert {START + page for page in SERVED} <= pages.keys()


@pytest.mark.parametrize("name", ["pyproject.toml", "docs/%2e%2e/uv.lock", "docs", "%2fetc/passwd"])
async def test_nothing_else_is_served(api, name):
    assert (await api.client.get(START + name)).status_code == 404


@pytest.mark.slow
async def test_every_address_of_a_released_manual_leads_to_a_page_and_a_heading(api):
    for address in sorted({*RELEASED_ADDRESSES, *_MOVED}):
        response = await api.client.get(START + address, follow_redirects=True)
        assert response.status_code == 200, address
        anchor = response.url.fragment
        assert not anchor or f'id="{anchor}"' in response.text, address


@pytest.mark.parametrize(
    ("address", "successor"),
    [
        ("monitoring/alerts.md#rules", "rules.md"),
        ("monitoring/alerts.md#silences", "silences.md"),
        ("operations/security.md#audit-log", "audit.md"),
        ("operations/security.md#keys", "keys.md"),
    ],
)
async def test_a_page_opens_with_a_link_to_a_section_that_has_left_it(api, address, successor):
    """The web UI of 0.3.0 and 0.4.0 linked to these. A server cannot redirect by the anchor."""
    page = (await api.client.get(f"{START}docs/{address}")).text
    assert successor in links(page.partition("<h2")[0])


async def test_the_anchor_of_a_moved_section_has_a_link_to_its_new_place(api):
    texts = {}

    async def read(url):
        if url not in texts:
            texts[url] = (await api.client.get(url)).raise_for_status().text
        return texts[url]

    for name, sections in MOVED_SECTIONS.items():
        page = await read(START + name)
        for anchor in sections:
            assert page.count(f'id="{anchor}"') == 1, (name, anchor)
            (link,) = re.findall(f'<p class="moved" id="{anchor}">.*?href="(.*?)"', page)
            url, heading = urldefrag(urljoin(START + name, link))
            successor = await read(url)
            assert not heading or re.search(rf'<h\d id="{heading}"', successor), link


async def test_the_pages_for_contributors_are_neither_served_nor_searched(api):
    for page in FOR_CONTRIBUTORS:
        assert (await api.client.get(START + page)).status_code in {307, 404}, page
    response = await api.client.get(f"{START}docs/internals/design.md", follow_redirects=True)
    assert response.url == f"{START}docs/README.md#for-contributors"
    sections = (await api.client.get(f"{START}search.json")).json()
    searched = {urldefrag(section["url"]).url for section in sections}
    assert searched == {"README.md", "CHANGELOG.md", *SERVED}


async def test_the_sidebar_lists_every_page(api):
    sidebar = (await api.client.get(START)).text.partition("<main>")[0]
    assert [page for page in SERVED if f'href="./{page}"' not in sidebar] == []


@pytest.mark.parametrize(
    ("page", "unfolded"),
    [("README.md", []), ("docs/calls/egress.md", ["Guides", "Call services"])],
)
async def test_the_sidebar_shows_at_most_twelve_pages_and_folds_the_rest(api, page, unfolded):
    sidebar = (await api.client.get(START + page)).text.partition("<main>")[0]
    assert re.findall(r"<details open><summary>(.*?)<", sidebar) == ["Start here", *unfolded]
    assert re.findall(r"(?m)^<details.*?<summary>(.*?)<", sidebar)[1:] == ["Guides", "Reference"]
    assert 10 <= sidebar.split("<details")[1].count("<li>") <= 12


@pytest.mark.parametrize("encoding", ["gzip", "identity"])
async def test_search_data_leads_to_headings(api, encoding):
    response = await api.client.get(f"{START}search.json", headers={"Accept-Encoding": encoding})
    sections = {section["url"]: section for section in response.json()}
    limits = sections["docs/operations/configuration.md#limits"]
    assert (limits["page"], limits["heading"]) == ("Configuration", "Limits")
    assert "TOCSIN_MAX_JOBS" in limits["text"]


async def test_a_generated_page_does_not_show_its_comment(api):
    assert "Generated by" not in (await api.client.get(f"{START}docs/operations/metrics.md")).text
