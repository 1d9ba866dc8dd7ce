"""Fuzzes the parsers and the API with atheris: ``make fuzz ARGS="icalendar api --seconds 300"``.

It stops at an exception that a parser does not declare, at a status of 500, and at an input that
takes too long. The corpus and such inputs are kept in ``.tools/fuzz``.
"""

import argparse
import gc
import logging
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from types import FrameType, FunctionType

import atheris
import structlog

from tests.growth.inputs.expressions import SOURCE
from tests.growth.inputs.fuzz_api import ApiTarget
from tests.growth.inputs.readers import READERS, Reader

FOLDER = Path(".tools/fuzz")
API = "api"
SLOW_SECONDS = 20


def forbid_network(event: str, _: object) -> None:
    """A mutated URL or address could name any host."""
    if event in {"socket.connect", "socket.getaddrinfo", "socket.gethostbyname", "socket.sendto"}:
        raise PermissionError("the fuzzer uses no network")


def read_text(reader: Reader, data: bytes) -> None:
    reader(data.decode(errors="replace")[: reader.limit])


def instrument(read: Callable[[bytes], None], samples: Sequence[bytes]) -> None:
    """Trace the modules that the samples reach. To trace all of Tocsin would take minutes."""
    files = set()

    def record(frame: FrameType, *_: object) -> None:
        files.add(frame.f_code.co_filename)

    sys.setprofile(record)
    threading.setprofile(record)
    for sample in samples:
        read(sample)
    sys.setprofile(None)
    threading.setprofile(None)
    traced = {file for file in files if file.startswith(str(SOURCE)) and "/store/" not in file}
    for function in gc.get_objects():
        if type(function) is FunctionType and function.__code__.co_filename in traced:
            atheris.instrument_func(function)


def fuzz(name: str, seconds: int, inputs: Sequence[str]) -> None:
    structlog.dev.ConsoleRenderer.get_active().exception_formatter = structlog.dev.plain_traceback
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR))
    if name == API:
        api = ApiTarget()
        read, samples, mutate = api.read, api.samples, api.mutate
    else:
        read, mutate = partial(read_text, READERS[name]), None
        samples = [sample.encode() for sample in READERS[name].samples]
    instrument(read, samples)
    sys.addaudithook(forbid_network)
    corpus = FOLDER / name
    corpus.mkdir(parents=True, exist_ok=True)
    for number, sample in enumerate(samples):
        (corpus / f"sample-{number}").write_bytes(sample)
    options = [
        f"-max_total_time={seconds}",
        f"-timeout={SLOW_SECONDS}",
        f"-artifact_prefix={corpus}-",
    ]
    options += ["-max_len=8192", "-len_control=0", "-verbosity=0", "-print_final_stats=1"]
    atheris.Setup([sys.argv[0], *options, *(inputs or [str(corpus)])], read, custom_mutator=mutate)
    atheris.Fuzz()


def main() -> None:
    parser = argparse.ArgumentParser(prog="make fuzz", description=__doc__)
    parser.add_argument("names", nargs="*", help="`api`, or names in readers.py; by default all")
    parser.add_argument("--seconds", type=int, default=30, help="for each name")
    parser.add_argument("--replay", nargs="+", default=[], metavar="FILE", help="try only these")
    arguments = parser.parse_args()
    if len(arguments.names) == 1:
        fuzz(arguments.names[0], arguments.seconds, arguments.replay)

    failed = []
    for name in arguments.names or [*READERS, API]:  # libFuzzer runs only once in a process.
        print(f"Fuzzing {name}", flush=True)
        command = [sys.executable, "-m", __spec__.name, name, f"--seconds={arguments.seconds}"]
        if subprocess.run(command, check=False).returncode:
            failed.append(name)
    sys.exit(f"Failed: {' '.join(failed)}; the inputs are in {FOLDER}" if failed else 0)


if __name__ == "__main__":
    main()
