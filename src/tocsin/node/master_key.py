"""Loading master keys, and checking that they belong to the database."""

import glob
import os
import shlex
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from hashlib import blake2b
from pathlib import Path
from typing import Protocol

import structlog

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.node import databases
from tocsin.node.settings import Settings
from tocsin.services.access.code_verifier import decrypt_secret
from tocsin.services.alerts.channels import is_undecryptable
from tocsin.services.secrets.cache import encryption_context
from tocsin.services.secrets.master_key_encryption import Cipher, new_key, parse_master_keys
from tocsin.store.port import DocumentStore, SecretStore
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.people import PeopleStore
from tocsin.store.sqlite.open_files import list_rescue_folders

log = structlog.stdlib.get_logger("tocsin.secrets")

_HEAD = (
    "# The key that the secrets in the Tocsin database of this name are encrypted with.\n"
    "# Without it they are lost: keep a copy, elsewhere than the copies of the database.\n"
)


class EncryptedDataStore(DocumentStore, PeopleStore, SecretStore, Protocol):
    """The parts of the store that hold values which the master key encrypts."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MasterKeyCheck:
    """How the configured master keys fit the encrypted data of a database."""

    encrypted: int
    """The number of secrets, signing keys, second factors and channels with encrypted values."""
    decrypted: int
    """How many of them a configured key decrypts."""
    problem: str | None
    """If encrypted data exists and none of it decrypts: a clause that names the missing key."""


async def check_master_key(store: EncryptedDataStore, settings: Settings) -> MasterKeyCheck:
    """Try the master keys on all encrypted data, without creating a key or writing anything.

    Raises like ``make_cipher`` if a key setting or the key file is unusable.
    """
    return await _check_cipher(store, settings, partial(_find_cipher, settings))


async def require_master_key(store: EncryptedDataStore, settings: Settings) -> None:
    """Raise ``InvalidInput`` if no encrypted data decrypts, unless the key is declared lost."""
    if not settings.secret_key_lost and (check := await check_master_key(store, settings)).problem:
        saved = "".join(f", which may be {file}" for file in _list_saved_keys(settings)[:1])
        raise InvalidInput.of(
            "secret_key" if settings.secret_key_file is None else "secret_key_file",
            f"{check.problem}; restore the key that encrypted them{saved}, or set "
            "TOCSIN_SECRET_KEY_LOST=true to go on without them",
            "missing_key",
        )


async def check_key_in_use(
    store: EncryptedDataStore, settings: Settings, cipher: Cipher | None
) -> CheckResult:
    """Report it if the cipher that a node has loaded decrypts nothing."""
    if (problem := (await _check_cipher(store, settings, lambda: cipher)).problem) is None:
        return CheckResult()
    remedy = (
        "restore the key that encrypted them and restart the node, or set the secrets and "
        "channels again and run `tocsin signing rotate`"
    )
    return CheckResult(findings=[Finding(code="master_key", problem=problem, remedy=remedy)])


def check_key_file(settings: Settings, cipher: Cipher | None) -> CheckResult:
    """Report it if the key's file no longer has the key that a node has loaded.

    The next start would lose all secrets. So the key of the default file is saved under another
    name. One that an operator supplies is never written to a disk.
    """
    default = find_key_file(settings)
    if cipher is None or not (file := default or settings.secret_key_file):
        return CheckResult()
    with suppress(StoreError):
        if _read_key_file(Path(file)).can_decrypt(cipher.encrypt("", "probe"), "probe"):
            return CheckResult()
    remedy = "put the file back from your copy before the node stops, or the secrets are lost"
    if default and (saved := _save_key(default, cipher)):
        move = shlex.join(["mv", str(saved), str(default)])
        remedy = f"the node has saved the key from its memory; keep it with `{move}`"
    problem = f"the file {file} no longer has the master key, which the next start needs"
    return CheckResult(findings=[Finding(code="master_key_lost", problem=problem, remedy=remedy)])


def _list_saved_keys(settings: Settings) -> list[Path]:
    """List the keys that a node has saved after their file was lost, newest first."""
    if (lost := find_key_file(settings)) is None:
        return []
    pattern = f"{glob.escape(lost.name)}.saved-*"
    found = [file for folder in list_rescue_folders(lost) for file in folder.glob(pattern)]
    return sorted(found, key=lambda file: -file.stat().st_mtime)


def _save_key(lost: Path, cipher: Cipher) -> Path | None:
    keys = cipher.format_keys()
    # The name differs for each key, so that one from an earlier loss is not taken for this one.
    name = f"{lost.name}.saved-{blake2b(keys.encode(), digest_size=4).hexdigest()}"
    for folder in list_rescue_folders(lost):
        with suppress(OSError):
            if not (saved := folder / name).exists() and _create_key_file(saved, keys):
                log.error("secrets.key_lost", file=str(lost), saved_as=str(saved))
            return saved
    return None


async def _check_cipher(
    store: EncryptedDataStore, settings: Settings, load_cipher: Callable[[], Cipher | None]
) -> MasterKeyCheck:
    secrets = await store.list_secrets()
    channels = await store.list_documents(None, DocumentKind.CHANNEL)
    factors = [person.second_factor for person in await store.list_people() if person.second_factor]
    # Look for the key last. At the first start, another process may be creating it, and then the
    # signing key.
    cipher = load_cipher()
    readable = [
        cipher is not None
        and cipher.can_decrypt(secret.sealed, encryption_context(secret.namespace, secret.name))
        for secret in secrets
        if secret.source is None
    ]
    readable += (not is_undecryptable(channel, cipher) for channel in channels if channel.sealed)
    readable += (decrypt_secret(factor, cipher) is not None for factor in factors)
    problem = None
    if readable and not any(readable):
        state = "is missing" if cipher is None else "decrypts none of them"
        kinds = f"secrets, {'second factors, ' if factors else ''}signing keys or channels"
        problem = (
            f"the database has encrypted {kinds}, and the master key "
            f"{_locate_key(settings)} {state}"
        )
    return MasterKeyCheck(encrypted=len(readable), decrypted=sum(readable), problem=problem)


def find_key_file(settings: Settings) -> Path | None:
    """Return the file beside a SQLite database that has the key, unless a setting supplies it."""
    path = databases.sqlite_path(settings.database)
    is_set = settings.secret_key is not None or settings.secret_key_file is not None
    return None if is_set or path is None else Path(f"{path}.key").absolute()


def _locate_key(settings: Settings) -> str:
    return str(find_key_file(settings) or settings.secret_key_file or "TOCSIN_SECRET_KEY")


def _find_cipher(settings: Settings) -> Cipher | None:
    if (file := find_key_file(settings)) is not None:
        return _read_key_file(file) if file.exists() else None
    key, key_file = settings.secret_key, settings.secret_key_file
    if key is None and key_file is None:
        return None
    return make_cipher(key=key, key_file=key_file, database=settings.database)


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
        if not path.exists() and _create_key_file(path, f"{new_key()}\n"):
            log.info("secrets.key_made", file=str(path))
        if path.stat().st_mode & 0o077:
            log.warning("secrets.key_is_readable", file=str(path), remedy=f"chmod 600 {path}")
    except OSError as error:
        raise _key_file_error(path, error) from error
    return _read_key_file(path)


def _read_key_file(path: Path) -> Cipher:
    try:
        return Cipher(parse_master_keys(path.read_text("utf-8")))
    except (OSError, ValueError, IndexError) as error:
        raise _key_file_error(path, error) from error


def _key_file_error(path: Path, error: Exception) -> StoreError:
    reason = error.strerror if isinstance(error, OSError) else "it holds no key"
    return StoreError(
        f"the file with the key of the secrets, {path}, cannot be used: {reason}; "
        "restore it, or set TOCSIN_SECRET_KEY"
    )


def _create_key_file(path: Path, keys: str) -> bool:
    """Create a key file atomically; return ``False`` if another process has just created it."""
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    draft.unlink(missing_ok=True)
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        with os.fdopen(descriptor, "w") as file:
            file.write(_HEAD + keys)
            file.flush()
            os.fsync(file.fileno())
        try:
            os.link(draft, path)
        except FileExistsError:
            return False
        return True
    finally:
        draft.unlink(missing_ok=True)
