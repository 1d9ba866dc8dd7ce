"""The statements in the shell text of a crontab line, and its main program."""

from __future__ import annotations

import re
import shlex
from itertools import islice, takewhile

_SEPARATORS = frozenset({"&&", "||", ";", "|", "&", "(", ")", "{", "}", ";;", "|&"})

_SETUP_COMMAND_NAMES = """
. : [ [[ } cd command declare done echo esac eval exit export false fi let local mkdir printf read
set sleep source test touch true ulimit umask unset wait
"""

_SETUP_COMMANDS = frozenset(_SETUP_COMMAND_NAMES.split())
"""Shell commands that only prepare for a line's main command, and so give no job its name."""

_WRAPPERS = {
    # For each: the options that take a value, and the number of operands before the command.
    **dict.fromkeys(
        ("!", "{", "do", "elif", "else", "exec", "if", "then", "until", "while"), ("", 0)
    ),
    "caffeinate": ("", 0),
    "chronic": ("", 0),
    "chrt": ("", 1),
    "chroot": ("", 1),
    "cronic": ("", 0),
    "doas": ("uC", 0),
    "env": ("uCS", 0),
    "flock": ("wEc", 1),
    "ionice": ("cnp", 0),
    "nice": ("n", 0),
    "nohup": ("", 0),
    "runuser": ("ugG", 0),
    "setsid": ("", 0),
    "stdbuf": ("ioe", 0),
    "su": ("cs", 1),
    "sudo": ("ugpCTrt", 0),
    "taskset": ("", 1),
    "time": ("fo", 0),
    "timeout": ("ks", 1),
    "xvfb-run": ("ensf", 0),
}

_LONG_OPTIONS = re.compile(
    "--(adjustment|chdir|class|classdata|conflict-exit-code|format|group|kill-after|output|shell"
    "|signal|timeout|unset|user|wait)"
)
"""The wrappers' long options that take a value."""

_WAITING_OPTIONS = {
    "setsid": re.compile("--wait|-[cf]*w[cf]*"),
    "systemd-run": re.compile("--(wait|scope|pipe|pty)|-[qdG]*[Pt][qdGPt]*"),
}

INTERPRETERS = re.compile(
    r"(ba|da|k|z)?sh|python[\d.]*|perl|php[\d.]*|ruby|node|java|Rscript|run-parts"
)

CONTAINERS = re.compile(r"(docker|podman|nerdctl)(-compose)?")

SCRIPT_EXTENSION = re.compile(r"\.(sh|bash|py|pl|php|rb|js|mjs|ts|jar|R|exe|phar)$")

_MAX_WORDS = 200
"""How many words of a command are examined to derive a job name."""

SUBSTITUTION = re.compile(r"\$\([^()]{0,200}\)|`[^`]*`")
_WRAPPED = re.compile(r"\btocsin\s+exec\s(?:.{0,500}?\s)?--monitor[\s=]+([a-z0-9][a-z0-9._-]*)")


def find_main_statement(command: str) -> list[str]:
    """Return the words of the first statement that does work, without wrappers such as ``sudo``."""
    statements = [list(strip_wrapper_commands(words)) for words in split_statements(command)]
    main = [words for words in statements if words and not is_setup_command(words)]
    return next(iter(main or statements), [])


def find_program(command: str) -> str:
    """Return the name of the main program or script. In a container, it may be an argument."""
    plain = SUBSTITUTION.sub("_", command)
    program, *rest = find_main_statement(plain) or [""]
    if INTERPRETERS.fullmatch(basename(program)):
        for index, word in enumerate(rest):
            if program.endswith("sh") and re.fullmatch("-[a-z]*c", word):
                return find_program("".join(rest[index + 1 : index + 2]))
            if not word.startswith("-"):  # After an option, it may be its value.
                program = word if not index or SCRIPT_EXTENSION.search(word) else program
                break
    return name_program(program)


def name_program(path: str) -> str:
    """Return a program's name without its directory and extension, or else "command"."""
    is_name = re.fullmatch(r"([^\s=:]*/)?[A-Za-z0-9][\w.+-]*", path)
    return SCRIPT_EXTENSION.sub("", basename(path)) if is_name else "command"


def find_monitor_names(text: str) -> list[str]:
    """Return the monitors named by ``tocsin exec`` commands in a text."""
    return _WRAPPED.findall(text)


def is_common_program(word: str) -> bool:
    """Return whether a word names a shell keyword or a program that crontabs often run."""
    name = basename(word)
    return name in {*_WRAPPERS, *_SETUP_COMMANDS, "curl", "wget", "find", "for"} or bool(
        INTERPRETERS.fullmatch(name) or CONTAINERS.fullmatch(name)
    )


def basename(path: str) -> str:
    """Return the last component of a path."""
    return path.rstrip("/").rpartition("/")[2]


def is_setup_command(words: list[str]) -> bool:
    """Whether a statement only prepares for the work, as ``cd`` and ``sleep`` do."""
    # Debian's cron files wait with: perl -e 'sleep int(rand(43200))'
    inline = words[1:2] in (["-e"], ["-c"]) and not basename(words[0]).endswith("sh")
    return words[0] in _SETUP_COMMANDS or (inline and "sleep" in "".join(words[2:3]))


def split_statements(command: str) -> list[list[str]]:
    """Split a command line into the words of each statement, tolerating syntax errors."""
    lexer = shlex.shlex(command, posix=True, punctuation_chars=True)
    lexer.commenters = ""
    lexer.whitespace_split = True
    statements: list[list[str]] = [[]]
    try:
        for word in islice(lexer, _MAX_WORDS):
            if word in _SEPARATORS:
                statements.append([])
            else:
                statements[-1].append(word)
    except ValueError:  # a quote is not closed
        pass
    return statements


def strip_wrapper_commands(words: list[str], *, enter: bool = True) -> list[str]:
    """Strip leading assignments and wrapper programs such as ``sudo``.

    With ``enter``, it continues into a container's command, and into the first statement of the
    text after a wrapper's ``-c``. Without it, all of that text is returned as ``sh -c TEXT``.
    """
    while words:
        if re.match(r"\w+=", words[0]):
            words = words[1:]
            continue
        base = basename(words[0])
        takes_value, between = _WRAPPERS.get(base, ("", -1))
        is_container = enter and CONTAINERS.fullmatch(base)
        if is_container and (verb := _index_of_any(words, "exec", "run")):
            takes_value, between, words = "uewvpf", 1, words[verb:]
        if between < 0:
            break
        words = words[1:]
        if not enter and base in {"su", "runuser"} and (text := _find_su_command(words)):
            return ["sh", "-c", text]
        while words and words[0].startswith("-"):
            words = words[2:] if _takes_next_word(words[0], takes_value) else words[1:]
        words = words[between:]
        if words[:1] == ["-c"]:
            if not enter:
                return ["sh", *words[:2]]
            words = split_statements(" ".join(words[1:2]))[0]
    return words


def find_detaching_wrapper(words: list[str]) -> str:
    """Return "setsid" or "systemd-run" if it starts a statement's work and may not wait for it."""
    for at, word in enumerate(words[:_MAX_WORDS]):
        name, options = basename(word), words[at + 1 :]
        if name not in _WAITING_OPTIONS or strip_wrapper_commands([*words[:at], "_"]) != ["_"]:
            continue
        if name == "setsid":  # Its options take no values, so their end is known.
            options = list(takewhile(lambda option: option.startswith("-"), options))
        if not any(map(_WAITING_OPTIONS[name].fullmatch, options)):
            return name
    return ""


def _find_su_command(arguments: list[str]) -> str:
    """Return the text after ``-c``. After ``--`` or ``runuser -u``, it is another program's."""
    own = list(takewhile(lambda word: not re.match("--$|--user|-[a-z]*u", word), arguments))
    options = (at for at, word in enumerate(own[:-1]) if word in {"-c", "-lc", "--command"})
    return next((own[at + 1] for at in options), "")


def _takes_next_word(option: str, letters: str) -> bool:
    """Whether a wrapper's option, such as ``-iu`` or ``--user``, is followed by its value."""
    if option.startswith("--"):
        return bool(_LONG_OPTIONS.fullmatch(option))
    return bool(letters and re.fullmatch(f"-[^{letters}]*[{letters}]", option))


def _index_of_any(words: list[str], *candidates: str) -> int:
    return next((at for at, word in enumerate(words) if word in candidates), 0)
