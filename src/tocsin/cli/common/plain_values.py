"""A shortcut for the values of options and arguments that need no conversion.

Typer passes even strings and absent values to Pydantic, whose import takes a third of the time of
a short command. Whatever must be converted or may be rejected still goes that way.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

import typer

from tocsin.cli.common.groups import HELP_OPTIONS
from tocsin.cli.common.lazy_commands import visit_subcommands

_NEEDS_TYPER = object()


def skip_needless_conversions(command: Any) -> None:
    """Make a command and its subcommands accept plain values without loading Pydantic."""
    visit_subcommands(command, lambda _, subcommand: skip_needless_conversions(subcommand))
    for param in get_all_params(command):
        param.process_value = partial(_process_value, param, param.process_value)


def _process_value(param: Any, convert: Callable[[Any, Any], Any], ctx: Any, value: Any) -> Any:
    plain = _plain_value(param, value)
    if plain is _NEEDS_TYPER or (param.required and param.value_is_missing(plain)):
        return convert(ctx, value)
    return param.callback(ctx, param, plain) if param.callback else plain


def _plain_value(param: Any, value: Any) -> Any:
    if value is None:
        return None
    kind, declared = param.type_descriptor.annotation, param.type_descriptor.parameter_info
    if declared.parser is not None:
        return _NEEDS_TYPER
    if kind is str and type(value) is str:
        return value
    if kind is int and type(value) is int and value == param.default:
        return value
    if kind == list[str] and isinstance(value, list | tuple):
        return list(value)
    return _NEEDS_TYPER


def get_all_params(command: Any) -> Any:
    """Return a command's options and arguments, including ``--help``."""
    # The help option is created once and cached, so the context must supply its names.
    return command.get_params(typer.Context(command, help_option_names=HELP_OPTIONS))
