"""Helpers that build function signatures at runtime, because Typer derives options from them."""

import inspect
from collections.abc import Callable, Iterable
from typing import Any


def keyword_parameter(name: str, annotation: Any, default: Any = None) -> inspect.Parameter:
    """Declare a keyword-only parameter, from which typer makes an option or argument."""
    kind = inspect.Parameter.KEYWORD_ONLY
    return inspect.Parameter(name, kind, default=default, annotation=annotation)


def with_parameters(
    function: Callable[..., Any], parameters: Iterable[inspect.Parameter]
) -> Callable[..., Any]:
    """Replace a function's declared signature with ``parameters``."""
    declared = list(parameters)
    function.__signature__ = inspect.Signature(declared)  # type: ignore[attr-defined]
    function.__annotations__ = {parameter.name: parameter.annotation for parameter in declared}
    return function
