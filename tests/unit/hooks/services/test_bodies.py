"""Finding a value in the body of a delivery."""

import pytest

from tocsin.services.hooks.bodies import LARGE, MISSING, find_value, parse_body

FORM = "application/x-www-form-urlencoded"


@pytest.mark.parametrize("padding", [0, LARGE])
@pytest.mark.parametrize(
    ("path", "value"), [("0", "a"), ("2", MISSING), ("id", MISSING), ("1.0", MISSING)]
)
def test_an_array_has_only_its_own_positions(padding, path, value):
    assert find_value(parse_body(b'["a", "%s"]' % (b"x" * padding), ""), path) == value


@pytest.mark.parametrize("body", [b' {"ref": "a b"}', b"&ref=a+b&"])
def test_a_body_that_is_labelled_as_a_form_may_be_json(body):
    assert parse_body(body, FORM) == {"ref": "a b"}


def test_a_form_may_have_a_thousand_fields():
    assert parse_body(b"a=1&" * 999 + b"b=2", FORM)["b"] == "2"
    with pytest.raises(ValueError, match="too many"):
        parse_body(b"a=1&" * 1_000 + b"b=2", FORM)


def test_a_path_reaches_the_first_thousand_elements_of_a_large_array():
    content = parse_body(b"[%s%s1]" % (b"0," * 1_000, b" " * LARGE), "")
    assert find_value(content, "999") == "0"
    with pytest.raises(ValueError, match="1000"):
        find_value(content, "1000")
