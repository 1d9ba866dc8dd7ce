"""Appending, trimming and reading the output of executions."""

from collections.abc import Iterable, Iterator

from sqlalchemy import Connection, LargeBinary, bindparam, delete, func, select

from tocsin.domain.executions.output import (
    KEPT_HEAD,
    KEPT_TAIL,
    NewOutput,
    OutputChunk,
    OutputShare,
)
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.tables import output_chunks

CHUNK_CHARACTERS = 8_192
"""Text is split into rows of this length. A shorter last row is extended by the next append."""

_c = output_chunks.c
_OF = _c.execution_id == bindparam("of")
_CHUNKS = select(_c.start_offset, _c.attempt, _c.data).where(_OF)
_LAST = _CHUNKS.order_by(_c.start_offset.desc()).limit(1)
_TRIM = delete(output_chunks).where(
    _OF, _c.start_offset >= KEPT_HEAD, _c.end_offset <= bindparam("tail")
)


def append_output(conn: Connection, execution_id: str, attempt: int, new: NewOutput) -> None:
    """Append text to an execution's output; of long output, only the start and end are kept.

    The caller must have locked the execution.
    """
    text, offset = new.text, new.skipped
    prefix = "" if new.share is None else new.share.prefix
    row = conn.execute(_LAST, {"of": execution_id}).first()
    if row is not None:
        last = OutputChunk(offset=row.start_offset, attempt=row.attempt, data=bytes(row.data))
        continues = last.attempt == attempt and len(last.data) < CHUNK_CHARACTERS
        if continues and not new.skipped and last.data.startswith(prefix.encode()):
            text, offset = last.data.decode() + text, last.offset
        else:
            offset += last.end
    rows = []
    for part in _split_lines(text, prefix) if prefix else _split(text):
        data = part.encode()
        rows.append(
            {
                "execution_id": execution_id,
                "start_offset": offset,
                "end_offset": (offset := offset + len(data)),
                "attempt": attempt,
                "data": data,
            }
        )
    upsert_rows(conn, output_chunks, rows)
    if new.share is not None:
        _trim_share(conn, execution_id, new.share, len(new.text.encode()))
    elif offset > KEPT_HEAD + KEPT_TAIL:
        conn.execute(_TRIM, {"of": execution_id, "tail": offset - KEPT_TAIL})


def _split(text: str) -> list[str]:
    return [text[at : at + CHUNK_CHARACTERS] for at in range(0, len(text) or 1, CHUNK_CHARACTERS)]


def _split_lines(text: str, prefix: str) -> Iterator[str]:
    """Split into chunks of whole lines, so that each begins with the prefix. Long lines wrap."""
    chunk = ""
    for line in text.removesuffix("\n").split("\n"):
        for part in _split(line.removeprefix(prefix)):
            if len(chunk) >= CHUNK_CHARACTERS:
                yield chunk
                chunk = ""
            chunk += f"{prefix}{part}\n"
    yield chunk


def _trim_share(conn: Connection, execution_id: str, share: OutputShare, added: int) -> None:
    """Drop the middle of one runner's lines. That reads all chunks, so it is done in steps."""
    head, tail = share.kept
    size, step = share.size_before + added, head // 2
    if size <= head + tail or size // step == share.size_before // step:
        return
    prefix = share.prefix.encode()
    is_own = func.substr(_c.data, 1, len(prefix), type_=LargeBinary) == prefix
    query = select(_c.start_offset, _c.end_offset).where(_OF, is_own).order_by(_c.start_offset)
    chunks = [(start, end) for start, end in conn.execute(query, {"of": execution_id})]
    first, last = _count_within(chunks, head), _count_within(reversed(chunks), tail)
    if middle := chunks[first : len(chunks) - last]:
        between = _c.start_offset.between(middle[0][0], middle[-1][0])
        conn.execute(delete(output_chunks).where(_OF, is_own, between), {"of": execution_id})


def _count_within(chunks: Iterable[tuple[int, int]], size: int) -> int:
    """Count the leading chunks that it takes to hold ``size`` bytes."""
    count = 0
    for start, end in chunks:
        if size <= 0:
            break
        size, count = size - (end - start), count + 1
    return count


def read_output_end(conn: Connection, execution_id: str, attempt: int, chunks: int | None) -> str:
    """Return what an attempt wrote of its execution's last chunks of output; ``None`` reads all.

    A line marks each gap between them.
    """
    parts, end = [], None
    for row in reversed(conn.execute(_LAST.limit(chunks), {"of": execution_id}).all()):
        if row.attempt == attempt:
            if end is not None and row.start_offset > end:
                parts.append(f"\n[{row.start_offset - end:,} bytes omitted]\n".encode())
            parts.append(bytes(row.data))
            end = row.start_offset + len(row.data)
    return b"".join(parts).decode(errors="replace")


def read_output(conn: Connection, execution_id: str, offset: int, limit: int) -> list[OutputChunk]:
    """Return up to ``limit`` chunks of an execution's output, starting at byte ``offset``."""
    query = _CHUNKS.where(_c.end_offset > offset).order_by(_c.start_offset).limit(limit)
    return [
        OutputChunk(
            offset=max(start, offset), attempt=attempt, data=bytes(data[max(0, offset - start) :])
        )
        for start, attempt, data in conn.execute(query, {"of": execution_id})
    ]
