"""Input past a limit is rejected under a memory cap, and work below the limits is linear."""

import json
import subprocess
import sys

import pytest

from tests.cli.importers.importing import cron_job, manifests
from tests.cli.importers.terraform_samples import job
from tocsin.importers.options import ImportOptions
from tocsin.importers.reader import import_file

CAPPED = """
import resource, sys
resource.setrlimit(resource.RLIMIT_AS, (1_500_000_000,) * 2)
from tocsin.cli.main import run
for path in sys.argv[1:]:
    run(["import", path])
    print("=====", flush=True)
"""


def chained_locals(step):
    lines = [f"a{n + 1} = {step.replace('X', f'local.a{n}')}" for n in range(40)]
    return "\n".join(["locals {", f'a0 = "{"x" * 1_000}"', *lines, "}", job("local.a40")])


@pytest.mark.slow
@pytest.mark.needs("linux")
def test_input_past_a_limit_is_rejected_under_a_memory_cap(tmp_path):
    aliases = "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n},' * 10}]\n" for n in range(5))
    aliases += "apiVersion: v1\n"
    doubling = [{"name": "A", "value": "x"}] + [{"name": "A", "value": "$(A)$(A)"}] * 40
    cases = [
        (f"a0: &a0 {'x' * 20_000}\n{aliases}", "more than 33,554,432 characters"),
        (f"a0: &a0 {{{'x' * 1_000}: 1}}\n{aliases}", "more than 33,554,432 characters"),
        (f"---\na0: &a0 {'x' * 200}\n{aliases}" * 100, "more than 33,554,432 characters"),
        (chained_locals('"${X}${X}"'), "more than 1,048,576 characters"),
        (chained_locals('replace(X, "x", X)'), "more than 1,048,576 characters"),
        (chained_locals("[X, X]"), "more than 2,000,000 steps"),
        (job("1", "count = 1000000000"), "from 0 to 10,000"),
        (job("[" * 2_000 + "]" * 2_000), "nested too deeply"),
        (job("1") + "\n" * 1_100_000, "larger than 1 MiB"),
        ("* * * * * " + "nice " * 2_000 + "curl a.example", "longer than 8,192 characters"),
        ("* * * * * " + "nice " * 1_000 + "curl a.example", "more than 20 wrapper commands"),
        ("* * * * * A=x; " + "A=$A$A; " * 40 + "curl $A", "more than 131,072 characters"),
        ("@daily a\n" * 100_001, "at most 100,000 lines"),
        ("A=1\n" * 1_001 + "@daily a", "at most 1,000 variables"),
        (json.dumps(cron_job("curl", "$(A)", env=doubling)), "more than 131,072 characters"),
        ('{"crons": ' + "9" * 5_000 + "}", "a number is too long"),
    ]
    paths = [tmp_path / str(number) for number in range(len(cases))]
    for path, (text, _) in zip(paths, cases, strict=True):
        path.write_text(text)
    output = subprocess.run(
        [sys.executable, "-c", CAPPED, *paths],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=True,
    ).stdout
    for text, (_, message) in zip(output.split("=====")[:-1], cases, strict=True):
        assert message in text
        assert "jobs:" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    "build",
    [
        lambda count: "".join(f"@daily curl -u a:{n} a.example/bill\n" for n in range(count)),
        lambda count: json.dumps(manifests(*[cron_job("curl", "a.example")] * count)),
        lambda count: (
            f"locals {{ a = range({count}) }}"
            + job("element(local.a, count.index)", "count = length(local.a)")
        ),
    ],
    ids=["crontab", "kubernetes", "terraform"],
)
def test_similar_entries_take_a_linear_number_of_steps(build):
    def lines_executed(count):
        executed = 0

        def trace(frame, event, argument):
            nonlocal executed
            executed += 1
            return trace if "importers" in frame.f_code.co_filename else None

        previous = sys.gettrace()
        sys.settrace(trace if count > 1 else previous)
        try:
            _, result = import_file(
                build(count),
                None,
                ImportOptions(now=0),
                path="-",
                parse=lambda text: [json.loads(text)],
            )
        finally:
            sys.settrace(previous)
        assert len({entry.definition["name"] for entry in result.entries}) == count
        return executed

    lines_executed(1)  # loads the modules
    assert lines_executed(300) < 11 * lines_executed(30)
