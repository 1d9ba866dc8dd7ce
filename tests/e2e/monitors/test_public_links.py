"""A monitor's page links its badge and the status page."""

from playwright.sync_api import expect

from tests.e2e.api_calls import call


def test_only_a_public_monitor_links_its_badge_and_the_status_page(visit, start_node):
    node = start_node(env={"TOCSIN_PUBLIC_STATUS": "shop"})
    for namespace in ("shop", "default"):
        call(node, namespace, "PUT", "/monitors/backup", {})
    look = visit(at=node)
    page = look.open("/ns/shop/monitors/backup")
    for name, path in {"Badge": "/badge/shop/backup.svg", "Status page": "/status/shop"}.items():
        expect(page.get_by_role("link", name=name, exact=True)).to_have_attribute("href", path)
        assert page.request.get(look.base + path).ok
    with page.expect_response("**/badge/default/backup.svg"):
        look.open("/ns/default/monitors/backup")
    expect(page.get_by_role("link", name="Status page")).to_have_count(0)
