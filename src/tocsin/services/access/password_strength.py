"""The check that a new password is not easy to guess."""

import threading
import unicodedata

MIN_SCORE = 3
"""On zxcvbn's scale of 0 to 4: an estimated 100 million guesses or more."""

CHECKED_LENGTH = 32
"""zxcvbn refuses more than 72 characters, and can take seconds for that many symbols."""

# zxcvbn keeps the words of the current call in a global variable.
_LOCK = threading.Lock()


def is_guessable(password: str, email: str) -> bool:
    """Whether a password is common, a simple pattern, or close to the address. Blocks."""
    # Its word lists take 15 MB, which a node needs only when somebody sets a password.
    from zxcvbn import zxcvbn

    start = unicodedata.normalize("NFKC", password)[:CHECKED_LENGTH]
    known_words = ["tocsin", email[:CHECKED_LENGTH], *email.split("@")]
    with _LOCK:
        score: int = zxcvbn(start, known_words)["score"]
    return score < MIN_SCORE
