"""Loading master keys from the settings or a file next to the database."""

import os
from pathlib import Path

import structlog

from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.node import databases
from tocsin.services.secrets.master_key_encryption import Cipher, new_key, parse_master_keys

log = structlog.stdlib.get_logger("tocsin.secrets")

_HEAD = (
    "# The key that the secrets in the Tocsin database of this name are encrypted with.\n"
    "# Without it they are lost: keep a copy, elsewhere than the copies of the database.\n"
)


def make_cipher(*, key: str | None, key_file: str | None, database: str) -> Cipher | None:
    """Create the cipher for secrets; ``None`` without a master key.

    SQLite defaults to a key file, created at the first start. Raises ``InvalidInput`` if a key
    setting is invalid, or ``StoreError`` if the default file is unusable.
    """
    if key is not None and key_file is not None:
        raise InvalidInput.of(
            "secret_key_file", "conflicts with secret_key; give one of them", "conflict"
        )
    if key is not None:
        return _parse_cipher(key, "secret_key")
    if key_file is not None:
        try:
            text = Path(key_file).read_text("utf-8")
        except (OSError, UnicodeDecodeError) as error:
            reason = error.strerror if isinstance(error, OSError) else "it is not text"
            raise InvalidInput.of(
                "secret_key_file", f"cannot read {key_file}: {reason}", "unusable"
            ) from error
        return _parse_cipher(text, "secret_key_file")
    path = databases.sqlite_path(database)
    if path is None:
        log.warning(
            "secrets.no_key",
            remedy="set TOCSIN_SECRET_KEY to the same on every node (`openssl rand -base64 32`); "
            "until then there are no secrets and calls are not signed",
        )
        return None
    return _cipher_from_file(Path(f"{path}.key"))


def _parse_cipher(text: str, field: str) -> Cipher:
    try:
        keys = parse_master_keys(text)
    except ValueError as error:
        raise InvalidInput.of(field, str(error), "invalid") from None
    if not keys:
        raise InvalidInput.of(field, "holds no key", "invalid")
    return Cipher(keys)


def _cipher_from_file(path: Path) -> Cipher:
    try:
        if not path.exists():
            _create_key_file(path)
        if path.stat().st_mode & 0o077:
            log.warning("secrets.key_is_readable", file=str(path), remedy=f"chmod 600 {path}")
        return Cipher(parse_master_keys(path.read_text("utf-8")))
    except (OSError, ValueError, IndexError) as error:
        reason = error.strerror if isinstance(error, OSError) else "it holds no key"
        raise StoreError(
            f"the file with the key of the secrets, {path}, cannot be used: {reason}; "
            "restore it, or set TOCSIN_SECRET_KEY"
        ) from error


def _create_key_file(path: Path) -> None:
    """Create the master key file atomically, unless another process has just created it."""
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    try:
        with os.fdopen(descriptor, "w") as file:
            file.write(f"{_HEAD}{new_key()}\n")
            file.flush()
            os.fsync(file.fileno())
        try:
            os.link(draft, path)
        except FileExistsError:
            return
        log.info("secrets.key_made", file=str(path))
    finally:
        draft.unlink(missing_ok=True)
