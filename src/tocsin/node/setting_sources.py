"""Reads settings from ``TOCSIN_NAME``, and secret ones also from the file ``TOCSIN_NAME_FILE``."""

import os
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from pydantic.fields import FieldInfo
from pydantic_settings import EnvSettingsSource

from tocsin.domain.errors import InvalidInput
from tocsin.store.database_url import UrlFromFile

MAY_BE_EMPTY = frozenset({"no_proxy"})
"""Settings for which an empty variable differs from an unset one."""

PARENT_DATABASE_FILE = "_TOCSIN_DATABASE_FILE"
"""Tells a child process the file from which its parent read the database URL.

The child takes only new passwords from it. If it took the URL, a child that is restarted could use
another database than its siblings.
"""

_DATABASE_FILE = "TOCSIN_DATABASE_FILE"
_URLS_WITH_SECRETS = frozenset({"database", "redis", "watchdog_url"})
_MAX_FILE_BYTES = 65_536


def file_variables(fields: Mapping[str, FieldInfo]) -> dict[str, str]:
    """Map each secret setting to the variable that names a file with its value.

    Where ``NAME_file`` is a setting of its own, that setting says how its file is read.
    """
    return {
        name: f"TOCSIN_{name.upper()}_FILE"
        for name, field in fields.items()
        if (not field.repr or name in _URLS_WITH_SECRETS) and f"{name}_file" not in fields
    }


def read_environment() -> dict[str, str]:
    """Return the environment with names in upper case, since settings ignore their case."""
    return {name.upper(): value for name, value in os.environ.items()}


class EnvironmentSource(EnvSettingsSource):
    """Treats empty variables, such as Compose's ``${X:-}``, as unset, and prefers files."""

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        """Return the value of a setting's variable."""
        value, key, is_complex = super().get_field_value(field, field_name)
        return value if value or field_name in MAY_BE_EMPTY else None, key, is_complex

    def __call__(self) -> dict[str, Any]:
        """Return the values; raises ``InvalidInput`` for a variable whose file is unusable."""
        values, environment = super().__call__(), read_environment()
        for name, variable in file_variables(self.settings_cls.model_fields).items():
            is_option = name in self.current_state
            if not is_option and (path := environment.get(variable)):
                values[name] = _read_value(variable, path)
        path = environment.get(_DATABASE_FILE) or environment.get(PARENT_DATABASE_FILE)
        if path and "database" in values:
            path = str(Path(path).absolute())
            values["database"] = UrlFromFile.of(values["database"], path, partial(_reread, path))
        return values


def keep_file_of_url(url: object, validate: Callable[[object], str]) -> str:
    """Validate a URL, but spare one from a file, which pydantic would turn into a plain ``str``."""
    return url if isinstance(url, UrlFromFile) else validate(url)


def _reread(path: str) -> str:
    if not os.path.isfile(path):  # noqa: PTH113  # `Path.is_file` may raise, and a pipe would block
        raise InvalidInput.of(_DATABASE_FILE, f"{path} is missing, or is not a regular file")
    return _read_value(_DATABASE_FILE, path)


def _read_value(variable: str, path: str) -> str:
    try:
        with Path(path).open("rb") as file:
            content = file.read(_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise InvalidInput.of(variable, f"cannot read {path}: {error.strerror}") from None
    value = content.decode("utf-8-sig", "replace").strip()
    if not value:
        problem = "is empty"
    elif len(content) > _MAX_FILE_BYTES or "\ufffd" in value or not value.isprintable():
        problem = "is not one line of UTF-8 text"
    else:
        return value
    setting = variable.removesuffix("_FILE")
    raise InvalidInput.of(variable, f"{path} {problem}; it must contain the value of {setting}")
