"""The placeholder ``{{ period_key }}`` during an upgrade."""

from tocsin.store.sql.nodes.formats import store_format

TARGET = {"url": "https://example.com/bill?key={{ period_key }}"}


async def test_the_placeholder_waits_for_format_7(api):
    await api.create(name="old")
    await api.store._db.write(lambda conn: store_format(conn, 6))
    job = {"schedule": {"every": "1d"}, "target": TARGET}
    for method, path in (("POST", "/api/v1/jobs"), ("PUT", "/api/v1/jobs/old")):
        assert await api.problems(method, path, json=job) == [("target", "upgrade_in_progress")]
    assert await api.store.raise_format(0)
    await api.create(name="new", target=TARGET)
