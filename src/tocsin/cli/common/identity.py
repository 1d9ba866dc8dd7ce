"""The values of ``--key`` and ``--namespace`` in the current command."""

from collections.abc import Mapping

KEY_VARIABLE = "TOCSIN_KEY"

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
