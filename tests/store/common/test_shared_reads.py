"""Reads that are gathered share a transaction, but not each other's errors."""

from tocsin.domain.errors import StoreCorrupt
from tocsin.store.port.shared_reads import gather_reads


async def test_gathered_reads_take_one_transaction(store):
    for name in "ab":
        await store.set_metadata(name, name.upper(), if_value=None)
    reads = []
    store.time_transactions(on_read=reads.append, on_write=lambda _: None)
    assert await gather_reads(map(store.get_metadata, "abc")) == ["A", "B", None]
    assert len(reads) == 1


async def test_a_failing_read_does_not_fail_the_others(store):
    def fail(_):
        raise StoreCorrupt("damaged")

    async def catch():
        try:
            return await store._read(fail)
        except StoreCorrupt as error:
            return str(error)

    await store.set_metadata("a", "A", if_value=None)
    assert await gather_reads([catch(), store.get_metadata("a")]) == ["damaged", "A"]
