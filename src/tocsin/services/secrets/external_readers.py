"""The interface for reading external secrets, and the reader of mounted files."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Protocol

from tocsin.domain.secrets.external_sources import is_under_roots
from tocsin.services.secrets.schemas import MAX_VALUE


class SourceError(Exception):
    """An external secret cannot be read. The message never contains the secret's value."""


class SourceOutage(SourceError):
    """An external secret store is unreachable; the value read earlier may still be valid."""


class SecretReader(Protocol):
    """Reads external secrets of one kind. Methods block, and raise ``SourceError``."""

    def read(self, path: str, roots: Sequence[str], /) -> Mapping[str, str]:
        """Return the values at a path by field. The path must be below one of the ``roots``."""

    def renew_login(self) -> float | None:
        """Keep the reader's credentials valid; return the seconds until the next call, if any."""
        return None


class FileReader(SecretReader):
    """Reads secrets from files, such as those that Kubernetes and Docker mount."""

    def read(self, name: str, roots: Sequence[str]) -> Mapping[str, str]:
        """Return a file's text without its final line break, as a field without a name."""
        # Kubernetes mounts each file as a link, and swaps the target to update it.
        path = Path(os.path.realpath(name))
        if not is_under_roots(str(path), map(os.path.realpath, roots)):
            raise SourceError("it links to a path that the namespace may not read")
        try:
            if not path.is_file():
                raise SourceError("there is no such regular file")
            with path.open("rb") as file:
                data = file.read(2 * MAX_VALUE)
            return {"": data.decode("utf-8-sig").removesuffix("\n").removesuffix("\r")}
        except UnicodeDecodeError:
            raise SourceError(f"it is not UTF-8 text of up to {MAX_VALUE:,} bytes") from None
        except PermissionError:
            raise SourceError("the server's user has no permission to read it") from None
        except OSError as error:
            raise SourceOutage(error.strerror) from None
