"""Helpers for the texts that people read."""


def capitalize(text: str) -> str:
    """Return the text with a capital first letter; unlike ``str.capitalize``, keep the rest."""
    return text[:1].upper() + text[1:]
