"""An account's second factor: an authenticator app, and recovery codes that stand in for it."""

from dataclasses import dataclass, field, replace
from typing import Self

from tocsin.domain.access.keys import secret_hash


@dataclass(frozen=True, kw_only=True, slots=True)
class SecondFactor:
    """What is stored of an authenticator app. Each enrolment has a new ``id``."""

    id: str
    encrypted_secret: str = field(repr=False)
    last_step: int
    """The time step of the latest accepted code. Only codes of later steps work."""
    recovery_hashes: tuple[str, ...] = field(repr=False)

    @property
    def encryption_context(self) -> str:
        """The name to which the encrypted secret is bound."""
        return f"second factor {self.id}"

    def use_step(self, step: int | None) -> Self | None:
        """Return the factor after a code of this time step, or ``None`` if that is refused."""
        return None if step is None or step <= self.last_step else replace(self, last_step=step)

    def use_recovery_code(self, code: str) -> Self | None:
        """Return the factor without this recovery code, or ``None`` if it has no such code."""
        used = hash_recovery_code(self.id, code)
        left = tuple(hashed for hashed in self.recovery_hashes if hashed != used)
        return None if left == self.recovery_hashes else replace(self, recovery_hashes=left)


def normalize_code(text: str) -> str:
    """Return a code without the spaces, hyphens and capitals with which it may be typed."""
    return "".join(text.replace("-", "").lower().split())


def hash_recovery_code(factor_id: str, code: str) -> str:
    """Hash a recovery code. It has 80 random bits, so it needs no slow hash."""
    return secret_hash(f"{factor_id} {normalize_code(code)}")
