"""Support for existing databases whose encoding lacks some characters.

Such a character is written as its JSON escape. Most text is stored as JSON, and so is read back
unchanged. Otherwise, one character in a command's output would fail every transaction of alerts.
"""

import codecs
import json
from typing import Any

from psycopg import BaseConnection
from psycopg.abc import Buffer
from psycopg.types.string import StrDumperUnknown

from tocsin.store.postgres.arrays import NonAsciiArray


def escape_missing_characters(driver: BaseConnection[Any]) -> None:
    """Make a connection escape the characters of parameters that its database cannot store."""
    name = driver.info.parameter_status("server_encoding") or "UTF8"
    if name == "UTF8":
        return
    try:
        codec = codecs.lookup(name.replace("WIN", "cp").replace("KOI8", "koi8_")).name
    except LookupError:  # Such as SQL_ASCII, which stores any byte.
        return

    class EscapingDumper(StrDumperUnknown):
        def dump(self, obj: str) -> Buffer | None:
            if obj.isascii():
                return super().dump(obj)
            backslash = "\\\\" if isinstance(obj, NonAsciiArray) else "\\"
            escapes = {
                ord(character): json.dumps(character)[1:-1].replace("\\", backslash)
                for character in set(obj)
                if not character.encode(codec, "ignore")
            }
            obj.encode()  # Rejects lone surrogates.
            return super().dump(obj.translate(escapes))

    driver.adapters.register_dumper(str, EscapingDumper)
