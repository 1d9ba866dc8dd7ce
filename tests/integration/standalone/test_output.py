"""Masking and bounding of a command's output, against naive models."""

import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.scale import examples
from tocsin.standalone.runner.output import HEAD, TAIL, Masker, OutputBuffer

pytestmark = pytest.mark.needs("linux", "python39")


@examples(300)
@given(
    st.lists(st.text("abc", min_size=1, max_size=5), max_size=3),
    st.lists(st.text("abcd", max_size=7), max_size=8),
)
def test_masking_does_not_depend_on_how_the_output_is_split(secrets, chunks):
    masker = Masker(secrets)
    streamed = b"".join(masker.feed(one.encode()) for one in chunks) + masker.feed(b"", final=True)
    text = "".join(chunks)
    assert streamed == Masker(secrets).feed(text.encode(), final=True)
    hidden = {
        at + offset
        for secret in secrets
        for at in range(len(text))
        if text.startswith(secret, at)
        for offset in range(len(secret))
    }
    visible = "".join(char for at, char in enumerate(text) if at not in hidden)
    assert streamed.decode().replace("*", "") == visible


@pytest.mark.parametrize("secret", ["it's hunter2", "hunter2-f\u00fcr-'s\\", "a $b hunter2"])
def test_a_secret_is_masked_in_the_trace_of_a_shell(secret):
    traced = subprocess.run(
        ["/bin/bash", "-xc", ': "url:$PW"'], env={"PW": secret}, capture_output=True, check=True
    ).stderr
    assert b"hunter2" in traced
    assert b"hunter2" not in Masker([secret]).feed(traced, final=True)


def test_the_lines_of_a_secret_are_masked_too():
    masker = Masker(["{\n  first line\n  second line\n}\n"])
    assert masker.feed(b"{ log: first line, second line", final=True) == b"{ log: ***, ***"


@examples(60)
@given(st.lists(st.integers(1, 600_000) | st.sampled_from(["send", "reload"]), max_size=12))
def test_start_and_end_arrive_at_their_offsets(tmp_path_factory, steps):
    spool = tmp_path_factory.getbasetemp() / "spool.output"
    spool.unlink(missing_ok=True)
    buffer, written, received = OutputBuffer(spool), b"", {}

    def append(count):
        nonlocal written
        data = (bytes(range(251)) * (count // 251 + 2))[len(written) % 251 :][:count]
        written += data
        buffer.append(data)

    def send():
        offset, data = buffer.next_chunk()
        append(len(data) and 7)  # the command writes during the request
        received[offset] = data
        buffer.acknowledge(offset + len(data))

    for step in steps:
        if step == "send" and buffer.next_chunk()[1]:
            send()
        elif step == "reload" and buffer.next_chunk()[1]:
            buffer.save()
            assert spool.stat().st_size < HEAD + TAIL + 100
            buffer = OutputBuffer(spool)
        elif isinstance(step, int):
            append(step)
    while (chunk := buffer.next_chunk())[1]:
        received[chunk[0]] = chunk[1]
        buffer.acknowledge(chunk[0] + len(chunk[1]))

    covered = bytearray(len(written))
    for offset, data in received.items():
        assert written[offset : offset + len(data)] == data
        covered[offset : offset + len(data)] = b"\1" * len(data)
    assert 0 not in covered[:HEAD] + covered[-TAIL:]
