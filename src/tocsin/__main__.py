"""``tocsin`` and ``python -m tocsin``: the command line, ready to be ended before it is loaded."""

import gc
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import FrameType


def main() -> None:
    """Run the command line of this process and end it."""
    try:
        _run()
    except (ImportError, AttributeError) as error:
        from tocsin.standalone.windows import exit_if_posix_is_missing

        exit_if_posix_is_missing(error)
        raise


def _run() -> None:
    if sys.argv[1:2] == ["exec"]:
        # It stands in front of commands, which are not to wait until all others are loaded.
        from tocsin.standalone.exec.options import parse_args
        from tocsin.standalone.exec.wrapper import run as run_command

        if wanted := parse_args(sys.argv[2:]):
            os._exit(run_command(wanted))
    wants_help = {"-h", "--help", "--help-all"}.intersection(sys.argv) and sys.argv[2:3] not in (
        ["setup"],
        ["adopt"],
    )
    if sys.argv[1:2] == ["runner"] and not wants_help:
        # It runs for months and forks for each command, so it loads nothing else.
        import tocsin
        from tocsin.standalone.runner.main import main as run_runner

        sys.exit(run_runner(sys.argv[2:], tocsin.__version__))
    if sys.argv[1:3] == ["watch", "host"]:
        from tocsin.standalone.watch.command import main as watch_host

        sys.exit(watch_host([word.replace("--help-all", "--help") for word in sys.argv[3:]]))
    if os.getpid() == 1:
        import signal

        # The first process of a container gets no signal that it has no handler for, and loading
        # what follows takes a second. A node installs handlers of its own later.
        signal.signal(signal.SIGTERM, _end)
    # Hardly anything of what is loaded ends before the process does: looking through it again and
    # again is a sixth of the time until the program does something.
    gc.set_threshold(500_000)
    if sys.argv[1:2] == ["serve"]:
        from tocsin.cli.host.serve import main as run
    else:
        from tocsin.cli.main import main as run

    try:
        run()
    finally:
        gc.freeze()  # or the interpreter collects all of it on its way out


def _end(number: int, _: FrameType | None) -> None:
    os._exit(128 + number)


if __name__ == "__main__":
    main()
