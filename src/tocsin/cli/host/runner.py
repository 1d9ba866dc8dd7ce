"""The Typer definition of ``tocsin runner``, which forwards to the standalone runner."""

import inspect
import os
import sys
from typing import Annotated, Any

import typer

from tocsin.cli.common.identity import KEY_VARIABLE, get_identity_option
from tocsin.cli.common.signatures import keyword_parameter, with_parameters
from tocsin.standalone.runner.options import OPTIONS


def _exec_runner(context: typer.Context, **values: Any) -> None:
    leading = context.find_root().params["server"]
    args = [f"--server={leading}"] if leading else []
    for name, placeholder, _ in OPTIONS:
        value = values[_parameter_name(name)]
        if placeholder:
            args += [f"{name}={item}" for item in value or ()]
        elif value:
            args.append(name)
    if key := get_identity_option("key"):
        os.environ[KEY_VARIABLE] = key
    # A fresh process does not carry the memory of all the other commands.
    os.execv(sys.executable, [sys.executable, "-P", "-m", "tocsin", "runner", *args])  # noqa: S606


def _parameter_name(option: str) -> str:
    return option.removeprefix("--").replace("-", "_")


def _option_parameter(name: str, placeholder: str, text: str) -> inspect.Parameter:
    option = typer.Option(name, metavar=placeholder or None, help=text)
    kind: Any = list[str] | None if placeholder else bool
    default = None if placeholder else False
    return keyword_parameter(_parameter_name(name), Annotated[kind, option], default)


runner = with_parameters(
    _exec_runner,
    [
        keyword_parameter("context", typer.Context, inspect.Parameter.empty),
        *(_option_parameter(*option) for option in OPTIONS),
    ],
)
