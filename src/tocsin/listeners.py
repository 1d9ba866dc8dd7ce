"""Notifications from a part to other parts, which are built after it."""

from collections.abc import Callable


class Listeners[**P]:
    """The functions that want to hear of one kind of event.

    A part that needs the event gets its source in the constructor, and adds itself there. The
    source must work without any listener: what it depends on belongs in its own constructor.
    """

    def __init__(self) -> None:
        self._listeners: list[Callable[P, object]] = []

    def add(self, listener: Callable[P, object]) -> None:
        """Call ``listener`` for each event from now on. It must be quick, and must not raise."""
        self._listeners.append(listener)

    def notify(self, *args: P.args, **kwargs: P.kwargs) -> None:
        """Call all listeners, in the order in which they were added."""
        for listener in self._listeners:
            listener(*args, **kwargs)
