"""An owner's record, which has its own table."""

import pickle

import orjson

from tests.store.rows import sql
from tests.support.build import NOW
from tocsin.store.port.documents import Document, DocumentKind, EncodedJson

OWNER = DocumentKind.OWNER


def record(version, names=20_000):
    owns = {"owns": {"jobs": {f"job-{number}": str(version) for number in range(names)}}}
    data = pickle.loads(pickle.dumps(EncodedJson(orjson.dumps(owns).decode())))
    times = {"created_at": NOW, "updated_at": NOW}
    return Document(kind=OWNER, namespace="a", name="shop", version=version, data=data, **times)


async def lengths(store):
    return [length for (length,) in await sql(store, "SELECT length(data) FROM owner_records")]


async def test_a_record_is_stored_apart_and_deleted_with_its_owner(store):
    assert await store.put_document(record(1), if_version=None)
    assert await lengths(store) == [len(record(1).data.text)]
    assert 0 <= await store.measure_documents("a", OWNER) - len(record(1).data.text) < 100
    assert await store.measure_documents("b", OWNER) == 0

    assert not await store.put_document(record(9), if_version=8)
    assert await store.list_documents("a", OWNER) == [record(1)]
    assert await store.put_document(record(2), if_version=1)
    assert await store.list_documents(None, OWNER) == [record(2)]
    assert await store.delete_document(OWNER, "a", "shop")
    assert await lengths(store) == []
