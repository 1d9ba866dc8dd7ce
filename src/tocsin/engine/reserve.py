"""The call slots that a node keeps free, so that neither a burst nor hung hosts take them all.

A call to a host that hangs holds its slot for minutes, and nothing tells it from a healthy call
when it starts. So the fuller the node is, the fewer calls one origin may have. Of 1,000 slots:

    the origin's running calls      0      1      2   more
    a call claimed ahead          969    938    907    876
    an exact call                1000   1000    969    938

A call starts only while fewer calls than that are running on the node. A healthy origin needs few
slots, because it frees them at once. After the node has filled, over 50 further hosts must hang
before it finds none.
"""

RESERVE = 16
"""One slot in this many is kept for exact and favoured claims, and as many for quiet origins."""

QUIET = 3
"""An origin with fewer running calls may use some of the reserve."""


class SlotReserve:
    """Says how many calls may be running on the node when a further one starts."""

    def __init__(self, max_in_flight: int) -> None:
        self._max_in_flight = max_in_flight
        self._size = max_in_flight // RESERVE
        self._step = (self._size + 1) // 2
        self.ahead = max_in_flight - 2 * self._size
        """The limit for a call that was claimed ahead, to an origin that is not quiet."""

    def ahead_limit(self, calling: int) -> int:
        """Return the limit for a call that was claimed ahead, if its origin has so many running."""
        return max(self.ahead, self._max_in_flight - (calling + 1) * self._step)

    def exact_limit(self, calling: int) -> int:
        """Return the limit for claiming an exact call, which is always higher if there is room."""
        return min(self._max_in_flight, self.ahead_limit(calling) + self._size)
