"""``runner.env``, with the variables that every runner command needs to reach the server."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.runner.templates import CA_COPY

_NAME = re.compile(r"SSL_CERT_(FILE|DIR)|(?i:(https?|all|no)_proxy)")


def given_variables() -> dict[str, str]:
    """Return this process's proxy and certificate variables, with absolute paths."""
    found = {name: value for name, value in os.environ.items() if _NAME.fullmatch(name)}
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        if found.get(name):
            found[name] = ":".join(map(os.path.abspath, found[name].split(":")))
    return found


def load_variables(config: Path) -> None:
    """Set the variables that are saved beside a runner's file, unless this process has them."""
    with suppress(OSError):  # systemd may have read it for a runner that is not root
        lines = config.with_suffix(".env").read_text("utf-8-sig", "replace").splitlines()
        for name, value in dict(map(_parse_line, lines)).items():
            if value == CA_COPY:  # which is below --root in an image
                os.environ.setdefault(name, str(config.with_name(Path(CA_COPY).name)))
            elif _NAME.fullmatch(name) or name == "TOCSIN_SERVER":
                os.environ.setdefault(name, value)


def update_variables(text: str, variables: Mapping[str, str]) -> str:
    """Return the text of ``runner.env`` with new values. An empty value removes its variable."""
    lines = [line for line in text.splitlines() if _parse_line(line)[0] not in variables]
    lines += [f"{name}={shlex.quote(value)}" for name, value in sorted(variables.items()) if value]
    return "".join(f"{line}\n" for line in lines)


def _parse_line(line: str) -> tuple[str, str]:
    name, _, value = line.partition("=")
    with suppress(ValueError):  # a single quote inside a value is text
        value = " ".join(shlex.split(value))
    return name.strip(), value
