"""Loading of IANA time zone database releases."""

import io
import json
import os
import re
import zlib
from base64 import b85decode, b85encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from importlib.util import find_spec
from pathlib import Path
from zoneinfo import TZPATH, ZoneInfo, available_timezones

_VERSION = re.compile(r"\d{4}[a-z]+")
_NAME = re.compile(r"[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*")
_NOT_ZONES = frozenset({"localtime", "Factory"})  # what they mean differs between machines
_BASE85_CHUNK = 4_096  # a multiple of 4, since Base85 encodes groups of four bytes


class ZoneRules:
    """One tzdata release, in memory or in directories searched in order."""

    def __init__(
        self,
        version: str,
        *,
        directories: Sequence[str] = (),
        files: Mapping[str, bytes] | None = None,
    ) -> None:
        self.version = version
        """The release, such as ``2026f``; empty if unknown. Releases compare as strings."""
        self._directories = directories
        self._files = files

    def names(self) -> frozenset[str]:
        """The names of all zones."""
        known = available_timezones() if self._files is None else self._files
        return frozenset(known) - _NOT_ZONES

    def read_tzif(self, name: str) -> bytes:
        """Return a zone's TZif data (RFC 8536); raises ``KeyError`` for an unknown zone."""
        if self._files is not None:
            return self._files[name]
        if _NAME.fullmatch(name):
            for directory in self._directories:
                with suppress(OSError):
                    return Path(directory, name).read_bytes()
        raise KeyError(name)

    def load_zone(self, name: str) -> ZoneInfo:
        """Load a zone; raises ``KeyError`` if it is unknown, or ``ValueError`` if it is corrupt."""
        return ZoneInfo.from_file(io.BytesIO(self.read_tzif(name)), key=name)

    @cached_property
    def packed(self) -> str:
        """All zones as compressed text, about 130 kB."""
        # In one piece, this takes 5 MB that the process does not return to the system.
        compressor = zlib.compressobj()
        data = b"".join(compressor.compress(part.encode()) for part in self._json_parts())
        data += compressor.flush()
        chunks = (data[at : at + _BASE85_CHUNK] for at in range(0, len(data), _BASE85_CHUNK))
        return b"".join(map(b85encode, chunks)).decode()

    def _json_parts(self) -> Iterator[str]:
        """Yield a JSON object that maps each zone's name to its TZif data in hexadecimal."""
        yield "{"
        separator = ""
        for name in sorted(self.names()):
            with suppress(KeyError):
                yield f'{separator}{json.dumps(name)}: "{self.read_tzif(name).hex()}"'
                separator = ", "
        yield "}"

    @classmethod
    def unpack(cls, version: str, packed: str) -> ZoneRules:
        """Load rules from ``packed`` text."""
        files = json.loads(zlib.decompress(b85decode(packed)))
        return cls(version, files={name: bytes.fromhex(data) for name, data in files.items()})


def newest_rules(system: Sequence[str], installed: str, *, pinned: bool = False) -> ZoneRules:
    """Return the newer of the system's and the ``tzdata`` package's time zone rules.

    With ``pinned``, always prefer the system's.
    """
    ours, theirs = find_tzdata_version([installed]), find_tzdata_version(system)
    if ours > theirs and not pinned:
        return ZoneRules(ours, directories=(installed, *system))
    return ZoneRules(theirs or ours, directories=(*system, installed))


def find_tzdata_version(directories: Sequence[str]) -> str:
    """Return the first tzdata version found in the directories, or an empty string."""
    for directory in directories:
        for name in ("tzdata.zi", "+VERSION"):
            with suppress(OSError, UnicodeDecodeError), Path(directory, name).open() as file:
                found = _VERSION.search(file.readline(100))
                if found:
                    return found[0]
    return ""


def tzdata_path() -> str:
    """Return the ``tzdata`` package's directory; empty if not installed."""
    spec = find_spec("tzdata")
    directories = None if spec is None else spec.submodule_search_locations
    return str(Path(directories[0], "zoneinfo")) if directories else ""


@cache
def local_rules() -> ZoneRules:
    """Return the newest installed time zone rules, or those in ``PYTHONTZPATH`` if it is set."""
    return newest_rules(TZPATH, tzdata_path(), pinned="PYTHONTZPATH" in os.environ)


def system_rules() -> ZoneRules:
    """Return the time zone rules that Python's ``zoneinfo`` uses, even if they are outdated."""
    return newest_rules(TZPATH, tzdata_path(), pinned=True)
