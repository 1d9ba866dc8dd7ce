"""The name under which a host reports."""

from __future__ import annotations

import re

from tocsin.domain.sources.names import SOURCE_PATTERN
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.installer import default_name
from tocsin.standalone.watch.settings import Settings


def identify(settings: Settings) -> Settings:
    """Return the settings with the name of this host's source."""
    name = settings.name or default_name()[:40]
    if not re.fullmatch(SOURCE_PATTERN, name):
        raise ConfigError(f"--name: {name!r} must have up to 40 of a-z, 0-9, _ and -")
    return settings._replace(name=name)
