"""On a phone, the rows of a table become cards."""

from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory


def test_the_actions_of_a_row_are_in_view_without_scrolling(visit: VisitFactory) -> None:
    page = visit(viewport={"width": 390, "height": 844}).open("/keys")
    expect(page.get_by_role("button", name="Revoke")).to_be_in_viewport(ratio=1)
