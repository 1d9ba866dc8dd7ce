"""A model of how curl retries a refused connection, and the lines in which it runs."""

import re
import shlex
from itertools import count
from pathlib import Path

MANUAL = Path(__file__).parents[4] / "docs/monitoring/monitors.md"


class Curl:
    """One curl command. ``--retry`` alone repeats timeouts and 5xx, but no refused connection."""

    def __init__(self, command):
        words = shlex.split(command)

        def number(option):
            return int(words[words.index(option) + 1]) if option in words else 0

        retries_refusal = not {"--retry-connrefused", "--retry-all-errors"}.isdisjoint(words)
        self._retries = number("--retry") if retries_refusal else 0
        self._delay, self._max_time = number("--retry-delay"), number("--retry-max-time")

    async def get(self, world, path, address):
        """Return whether the request has arrived."""
        began_at = world.time
        for retry in count():
            try:
                status, response = await world.request("GET", path, address=address)
            except ConnectionError:
                is_over = self._max_time and world.time - began_at >= self._max_time
                if retry == self._retries or is_over:
                    return False
                await world.sleep(self._delay or min(2**retry, 600))
            else:
                assert status == 200, response
                return True
        raise AssertionError("unreachable")


def read_manual_line():
    """Return the commands that ping the start and the result in the manual's crontab line."""
    text = MANUAL.read_text()
    line = re.search(r"^0 2 \* \* \* +(curl .*/start); .*; (curl .*/\$\?)$", text, re.MULTILINE)
    assert line, f"{MANUAL.name} has no crontab line with two curl commands"
    return Curl(line[1]), Curl(line[2])


OLD_LINE = None, Curl("curl -fsS $PING/$?")
"""A line that nobody has rewritten: it pings only the result, and only once."""
