"""Generate job, monitor and secret names from commands and URLs."""

import re
from collections.abc import Collection, Hashable
from hashlib import sha256
from unicodedata import normalize

from tocsin.importers.references import PLACEHOLDER, format_placeholders
from tocsin.standalone.cron.commands import (
    INTERPRETERS,
    SCRIPT_EXTENSION,
    basename,
    find_main_statement,
)

MAX_NAME_LENGTH = 100
_MAX_STEM_LENGTH = MAX_NAME_LENGTH - 4


_SUBCOMMAND = re.compile(r"[a-z][a-z_:-]+")
_URL = re.compile(r"[^:/?#]+://([^/?#]*)([^?#]*)(?:\?([^#]*))?")
_ROUTING_SEGMENT = re.compile(r"api|v\d+|crons?|jobs?|tasks?|internal|(web)?hooks?")
_OPAQUE_SEGMENT = re.compile(r"(?=.*\d)[^ ]{20,}|[^${\n]*[${].*")
"""Path segments that may be tokens or templates, which must not end up in a name."""
_GENERIC_SEGMENT = re.compile(
    r"[\d._-]*|all|api|check|clean-?up|cron|daily|execute|health|hook|hourly|index|now|ping|process"
    r"|queue|refresh|retry|run|start|status|sync|tick|trigger|update|webhook|weekly|wp-cron"
)


def make_name(prefix: str, name_hint: str, *, keep_distinct: bool = False) -> str:
    """Return a valid name; with ``keep_distinct``, one that is too long ends in a hash."""
    name = "-".join(filter(None, [slugify(prefix), slugify(name_hint) or "job"]))
    if keep_distinct and len(name) > _MAX_STEM_LENGTH:
        return append_hash(name, name)
    return name[:_MAX_STEM_LENGTH].rstrip("-._")


def append_hash(name: str, identity: str) -> str:
    """Return a name followed by six characters that are derived from ``identity``."""
    hashed = sha256(identity.encode(errors="replace")).hexdigest()[:6]
    return f"{name[: _MAX_STEM_LENGTH - 7]}-{hashed}"


class NameAllocator:
    """Generates valid, unique job or monitor names."""

    def __init__(self, prefix: str) -> None:
        self._prefix = prefix
        self._used: set[str] = set()
        self._last_number: dict[str, int] = {}

    def reserve(self, name: str) -> str:
        """Mark a name as used, and return it."""
        self._used.add(name)
        return name

    def allocate_for_command(self, command: str) -> str:
        """Return an unused name derived from the program that a command line runs."""
        return self.allocate(name_from_command(command))

    def allocate(self, name_hint: str) -> str:
        """Return an unused name based on a hint, adding a number if necessary."""
        stem = make_name(self._prefix, name_hint)
        name, number = stem, self._last_number.get(stem, 1)
        while name in self._used:
            number += 1
            name = f"{stem[: MAX_NAME_LENGTH - len(str(number)) - 1]}-{number}"
        self._last_number[stem] = number
        return self.reserve(name)


class SecretNameAllocator:
    """Generates names for imported secrets, so that different secrets never get the same name."""

    def __init__(self, prefix: str, contested: Collection[str] = ()) -> None:
        """Names in ``contested`` get a hash, so that none depends on the order of the entries."""
        self._prefix = prefix
        self._contested = contested
        self._names: dict[Hashable, str] = {}
        self._identities: dict[str, set[Hashable]] = {}
        self._uses: dict[str, int] = {}

    def allocate(self, name_hint: str, identity: Hashable, value: str = "") -> str:
        """Return a secret's name, which is the same for the same ``identity`` and ``value``.

        Nothing in the name is derived from ``value``.
        """
        if (identity, value) not in self._names:
            stem = "-".join(
                re.findall(r"[A-Za-z0-9_]+", f"{self._prefix} {format_placeholders(name_hint)}")
            )
            stem = (stem if stem[:1].isalpha() else f"secret-{stem}")[: MAX_NAME_LENGTH - 10]
            self._identities.setdefault(stem, set()).add(identity)
            if stem in self._contested:
                stem = append_hash(stem[:-7] if len(stem) > 80 else stem, repr(identity))
            number = self._uses[stem] = self._uses.get(stem, 0) + 1
            # No stem contains two hyphens in a row.
            self._names[identity, value] = stem if number == 1 else f"{stem}--{number}"
        return self._names[identity, value]

    def find_contested(self) -> set[str]:
        """Return the names that several secrets asked for."""
        return {stem for stem, identities in self._identities.items() if len(identities) > 1}


def split_url(url: str) -> tuple[str, str, str]:
    """Return the authority, path and query of a URL, or empty strings if it is not one."""
    match = _URL.match(url)
    return (match[1], match[2], match[3] or "") if match else ("", "", "")


def name_from_url(url: str) -> str:
    """Derive a job name from a URL's last path segment.

    If the segment is generic, such as ``run``, earlier segments or the host are added.
    """
    authority, path, _ = split_url(PLACEHOLDER.sub("$", url).lower())
    host = re.split(
        r"[.:]", authority.rpartition("@")[2].removeprefix("www.").removeprefix("api.")
    )[0]
    words: list[str] = []
    for segment in reversed(path.split("/")):
        if (
            not segment
            or _OPAQUE_SEGMENT.fullmatch(segment)
            or (words and _ROUTING_SEGMENT.fullmatch(segment))
        ):
            continue
        words.append(SCRIPT_EXTENSION.sub("", segment))
        if not _GENERIC_SEGMENT.fullmatch(words[-1]):
            break
    else:
        words.append("" if host.isdecimal() else host)
    return " ".join(reversed(words)).strip()


def name_from_command(command: str) -> str:
    """Suggest a name: the main program of a command line, and its subcommand if any."""
    words = find_main_statement(command)
    if not words:
        return ""
    program, *rest = words
    if basename(program) in {"curl", "wget"}:
        urls = [*rest, *(re.sub(r"^\$\{?\w+\}?/", "http:///", word) for word in reversed(rest))]
        return name_from_url(next(filter(_URL.match, urls), "")) or basename(program)
    if INTERPRETERS.fullmatch(basename(program)):
        if rest[:1] == ["-c"] and len(rest) > 1:
            return name_from_command(rest[1])
        scripts = [word for word in rest if not word.startswith("-")]
        if scripts:
            program, rest = scripts[0], rest[rest.index(scripts[0]) + 1 :]
    name = SCRIPT_EXTENSION.sub("", basename(program))
    if rest and _SUBCOMMAND.fullmatch(rest[0]):
        name = f"{name}-{rest[0]}"
    return name


def slugify(text: str) -> str:
    """Reduce a text to the characters that names and labels allow."""
    without_accents = normalize("NFKD", text).encode("ascii", "ignore").decode()
    return re.sub(r"[^a-z0-9._-]+", "-", without_accents.lower()).strip("-._")
