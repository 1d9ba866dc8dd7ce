"""Argon2id hashes of passwords, computed in a few threads."""

import asyncio
import os
import unicodedata
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

from tocsin.domain.errors import RateLimitExceeded
from tocsin.services.access.password_strength import is_guessable

MEMORY_KIB = 19_456
ITERATIONS = 2
"""With ``MEMORY_KIB``, what OWASP's Password Storage Cheat Sheet recommends."""

THREADS = 2
MAX_PENDING = 32


class PasswordHasher:
    """Hashes and verifies passwords; raises ``RateLimitExceeded`` if too many are waiting."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix="tocsin-password")
        self._pending = 0

    async def hash(self, password: str) -> str:
        """Return a salted hash that includes its parameters."""
        return await self._run(lambda: _derive(password))

    async def verify(self, password: str, hashed: str | None) -> bool:
        """Check a password. Without a hash it is wrong, which takes equally long."""
        if hashed is None:
            await self.hash(password)
            return False
        try:
            await self._run(lambda: Argon2id.verify_phc_encoded(_encode(password), hashed))
        except InvalidKey:
            return False
        return True

    async def is_guessable(self, password: str, email: str) -> bool:
        """Whether a new password is too easy to guess. It waits in the same queue as hashes."""
        return await self._run(lambda: is_guessable(password, email))

    async def _run[T](self, work: Callable[[], T]) -> T:
        if self._pending >= MAX_PENDING:
            raise RateLimitExceeded("too many people are signing in; try again in 2 s", wait=2)
        self._pending += 1
        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, work)
        finally:
            self._pending -= 1


def _derive(password: str) -> str:
    return Argon2id(
        salt=os.urandom(16), length=32, iterations=ITERATIONS, lanes=1, memory_cost=MEMORY_KIB
    ).derive_phc_encoded(_encode(password))


def _encode(password: str) -> bytes:
    # Keyboards compose accented letters differently.
    return unicodedata.normalize("NFKC", password).encode("utf-8", "surrogatepass")
