"""Ten times as much of any piece of a file, a response or an output is about ten times the work."""

import pytest

from tests.growth.inputs.growth import find_growth, find_growth_up_to
from tests.growth.inputs.readers import READERS
from tests.growth.inputs.stretching import stretch
from tests.support import scale

FLOOR = 0.01


def choose_texts(reader):
    """Return some texts, evenly spread. ``TOCSIN_TEST_SCALE=20`` tries nearly all."""
    texts = [text for sample in reader.samples for text in stretch(sample)]
    wanted = scale.scaled(100) if scale.exhaustive else 2
    return texts[:: max(1, len(texts) // wanted) | 1]


def choose_length(reader, text):
    """Quadratic work shows after some thousand repetitions in Python, and more in C."""
    return min(reader.limit, max(10_000, 2_000 * len(text.repeated)))


@pytest.mark.parametrize("name", READERS)
def test_the_work_of_a_parser_grows_with_the_text(name):
    reader, faults = READERS[name], []
    for sample in reader.samples:
        reader.parse(sample)
    for text in choose_texts(reader):
        length = choose_length(reader, text)
        try:
            fault = find_growth_up_to(reader, text, length, floor=FLOOR)
            if fault and length < reader.limit:  # The short text may have been refused early.
                fault = find_growth(reader, text, length, floor=0)
        except Exception as error:
            fault = repr(error)[:200]
        if fault:
            faults.append(f"{text}: {fault}")

    assert not faults, "\n".join(faults)
