"""The shortcut for plain values gives the results of Typer's own conversion."""

import pytest
import typer

from tocsin.cli.common.plain_values import get_all_params, skip_needless_conversions
from tocsin.cli.main import app

VALUES = (None, "", " a ", "é\udcff", "0", "7", -1, (), ("a", ""), ["\udcff"])


def walk(command):
    yield command
    for subcommand in getattr(command, "commands", {}).values():
        yield from walk(subcommand)


def outcome(process, *arguments):
    try:
        return repr(process(*arguments))
    except (typer.TyperException, TypeError) as error:
        return type(error), str(error)


@pytest.mark.slow
def test_every_parameter_gets_the_value_or_error_that_typer_gives():
    root = typer.main.get_command(app)
    skip_needless_conversions(root)
    params = [(command, param) for command in walk(root) for param in get_all_params(command)]
    assert len(params) > 1_000
    for command, param in params:
        context = typer.Context(command)
        if param.callback:  # The real ones print, exit or install completion.
            param.callback = lambda _context, _param, value: ("callback", value)
        for value in (*VALUES, param.default):
            expected = outcome(type(param).process_value, param, context, value)
            assert outcome(param.process_value, context, value) == expected, (command, param, value)
