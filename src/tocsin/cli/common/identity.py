"""The ``--key`` and ``--namespace`` options shared by client commands."""

import functools
import inspect
from collections.abc import Callable, Mapping
from typing import Annotated, Any, TypeAlias

import typer

from tocsin.cli.common.parameters import COMMON_PANEL
from tocsin.cli.common.signatures import keyword_parameter, with_parameters

KEY_VARIABLE = "TOCSIN_KEY"
NAMESPACE_VARIABLE = "TOCSIN_NAMESPACE"

Key: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--key",
        metavar="KEY",
        help="API key, instead of $TOCSIN_KEY or the saved one. Other users of this machine can "
        "read command lines.",
        rich_help_panel=COMMON_PANEL,
    ),
]
Namespace: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--namespace",
        metavar="NAME",
        help="Namespace, instead of $TOCSIN_NAMESPACE or that of the key.",
        rich_help_panel=COMMON_PANEL,
    ),
]

_OPTIONS: dict[str, Any] = {"key": Key, "namespace": Namespace}
_option_values: dict[str, str] = {}


def set_identity_options(values: Mapping[str, str | None]) -> None:
    """Store the values of ``--key`` and ``--namespace``, for the API client to use later."""
    _option_values.update({name: value for name, value in values.items() if value is not None})


def clear_identity_options() -> None:
    """Clear the stored ``--key`` and ``--namespace``."""
    _option_values.clear()


def get_identity_option(name: str) -> str | None:
    """Return the value of ``--key`` or ``--namespace``, if given."""
    return _option_values.get(name)


def with_identity_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add ``--key`` and ``--namespace`` to a command that lacks them."""
    signature = inspect.signature(function)
    if "server" not in signature.parameters:
        return function
    added = [
        keyword_parameter(name, option)
        for name, option in _OPTIONS.items()
        if name not in signature.parameters
    ]
    names = {parameter.name for parameter in added}

    @functools.wraps(function)
    def command(*args: Any, **values: Any) -> Any:
        set_identity_options({name: values.pop(name) for name in names if name in values})
        return function(*args, **values)

    return with_parameters(command, [*signature.parameters.values(), *added])


def add_identity_options(app: typer.Typer) -> typer.Typer:
    """Add ``--key`` and ``--namespace`` to a group's commands."""
    for info in app.registered_commands:
        if info.callback is not None:
            info.callback = with_identity_options(info.callback)
    return app
