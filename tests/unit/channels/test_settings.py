"""The settings of channels: what is accepted, and what is said of the rest."""

from collections.abc import Mapping

import pytest

from tocsin.channels.port import ChannelKind
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.domain.jobs.model import Json


class Example(ChannelKind):
    name = "example"
    title = "Example"
    settings = (
        Setting(name="token", description="The token of the bot.", required=True, secret=True),
        Setting(
            name="url",
            description="Where it is.",
            form=SettingType.URL,
            default="https://a.example",
        ),
        Setting(
            name="port", description="Its port.", form=SettingType.NUMBER, lowest=1, highest=65_535
        ),
        Setting(name="quiet", description="Without a sound.", form=SettingType.SWITCH),
        Setting(
            name="mode",
            description="How.",
            form=SettingType.CHOICE,
            choices=("a", "b"),
            default="a",
        ),
        Setting(name="chat", description="The chat.", form=SettingType.ID),
        Setting(name="to", description="Who.", form=SettingType.TEXTS),
        Setting(name="headers", description="More headers.", form=SettingType.HEADERS),
    )


def test_secrets_are_the_settings_that_are_declared_so() -> None:
    assert Example().secret_names == {"token"}


def test_settings_of_every_form_are_accepted_and_read() -> None:
    written: dict[str, Json] = {
        "token": " t ",
        "port": 25,
        "quiet": True,
        "chat": -100_123,
        "to": ["ana", "bo", "ana"],
        "headers": {"X-Team": "ops"},
    }
    assert Example().validate(written) == []
    given = SettingValues(Example.settings, written)
    assert given.text("token") == "t"
    assert given.text("url") == "https://a.example"
    assert given.number("port") == 25
    assert given.text("chat") == "-100123"
    assert given.boolean("quiet")
    assert given.text("mode") == "a"
    assert given.text_list("to") == ("ana", "bo")
    assert given.headers("headers") == (("X-Team", "ops"),)


def test_what_is_not_given_is_empty() -> None:
    given = SettingValues(Example.settings, {"token": "t", "url": ""})
    assert given.text("url") == "https://a.example"
    assert given.number("port") is None
    assert not given.boolean("quiet")
    assert given.text_list("to") == ()
    assert given.headers("headers") == ()


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        ({"token": None}, "is missing: The token of the bot."),
        ({"token": "  "}, "must be a string"),
        ({"token": 5}, "must be a string"),
        ({"token": "a\r\nb"}, "on one line"),
        ({"token": "\ud83d"}, "without control characters"),
        ({"token": "x" * 2_001}, "2,001 characters; 2,000 are accepted"),
        ({"url": "ftp://a.example"}, "only absolute http:// and https:// URLs"),
        ({"url": "https://u:p@a.example"}, "user or password"),
        ({"port": 0}, "must be from 1 to 65535"),
        ({"port": "25"}, "must be a whole number from 1 to 65535"),
        ({"port": True}, "must be a whole number from 1 to 65535"),
        ({"quiet": "yes"}, "must be true or false"),
        ({"mode": "c"}, "must be one of a, b"),
        ({"mode": ["a"]}, "must be one of a, b"),
        ({"chat": True}, "must be a string"),
        ({"to": ["a", ""]}, "each entry must be a string"),
        ({"to": ["a"] * 51}, "has 51 entries; 50 are accepted"),
        ({"headers": ["X-Team"]}, "must be an object such as"),
        ({"headers": {"a b": "c"}}, "'a b' is an invalid header name"),
        ({"headers": {"Content-Length": "5"}}, "Content-Length is set by Tocsin"),
        ({"headers": {"X-Team": "a\nb"}}, "X-Team must be on one line"),
        ({"tokn": "t"}, "is an unknown setting; valid settings are token, url, port"),
    ],
)
def test_what_is_wrong_names_the_field_and_what_is_accepted(
    wrong: Mapping[str, Json], words: str
) -> None:
    found = Example().validate({"token": "t", **wrong})
    assert [problem.field for problem in found] == list(wrong)
    assert words in found[0].message
