"""Simulate one month, and print its messages by cause."""

import argparse

from tests.simulation.alerts.month import oracle
from tests.simulation.alerts.month.story import live_month


def main():
    parser = argparse.ArgumentParser(
        prog="python -m tests.simulation.alerts.month", description=__doc__
    )
    parser.add_argument("seed", type=int)
    parser.add_argument("--messages", action="store_true", help="print all emails")
    arguments = parser.parse_args()
    record = live_month(arguments.seed)
    if arguments.messages:
        for message in oracle.judge(record):
            print(f"[{message.verdict}: {message.cause}]\n{message.email}")
    violations = oracle.list_violations(record)
    print(oracle.format_table(record), *violations, sep="\n")
    return bool(violations)


if __name__ == "__main__":
    raise SystemExit(main())
