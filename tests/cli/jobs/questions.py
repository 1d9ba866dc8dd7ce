"""Answering the questions of ``jobs pause`` and ``jobs resume``."""

import typer

from tocsin.cli.jobs import pause


def answer(monkeypatch, *replies):
    """Act as a terminal that gives these replies, and return those that are still unused."""
    left = list(replies)
    monkeypatch.setattr(pause, "is_interactive", lambda: True)
    monkeypatch.setattr(typer, "prompt", lambda *_, **__: left.pop(0))
    return left
