"""Conversion of a program's output to the plain text that a terminal would show.

The web UI has the same rules, with colours. Both are tested with ``terminal.test.json``.
"""

import re

_CONTROL = re.compile(
    r"(\x1b\[[0-?]*[ -/]*[@-~]?"  # colours and cursor movement
    r"|\x1b[\]PX^_][^\x07\x1b\n]*"  # titles and links, up to their terminator
    r"|\x1b[ -/]*[0-~]?"
    r"|[\x00-\x08\n-\x1f\x7f])"
)
_NOT_PLAIN = re.compile(r"[\x00-\x08\x0b-\x1f\x7f]")
_MOVE = re.compile(r"\x1b\[(\d{0,4})([ABEFGK])")


def plain_text(output: str) -> str:
    """Remove escape sequences, and keep only the last state of each line that was redrawn.

    Text after a carriage return replaces its whole line, so nothing remains of a longer progress
    bar.
    """
    if not _NOT_PLAIN.search(output):
        return output
    lines: list[list[str]] = [[]]
    row, at_start = 0, True
    for index, part in enumerate(_CONTROL.split(output)):
        if index % 2 == 0:
            if part and at_start:
                lines[row], at_start = [], False
            lines[row] += part
        elif part == "\n":
            row, at_start = row + 1, True
            if row == len(lines):
                lines.append([])
        elif part == "\r":
            at_start = True
        elif part == "\b":
            del lines[row][-1:]
        elif move := _MOVE.fullmatch(part):
            count, command = int(move[1] or 0), move[2]
            if command == "K":
                lines[row] = [] if at_start or count else lines[row]
            elif command == "G":
                at_start = at_start or count <= 1
            else:
                step = max(1, count) * (-1 if command in "AF" else 1)
                row, at_start = min(max(0, row + step), len(lines) - 1), True
    return "\n".join(map("".join, lines))
