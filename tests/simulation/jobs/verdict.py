"""The result of checking a history."""

from collections import Counter


class Verdict:
    def __init__(self):
        self.violations = {}
        """The first violation of each kind."""
        self.checked = Counter()
        """How often each requirement applied, to show that no check is vacuous."""

    def require(self, kind, met, time, *details):
        self.checked[kind] += 1
        if not met:
            self.violations.setdefault(kind, f"at {time:.1f} s: {' '.join(map(str, details))}")
