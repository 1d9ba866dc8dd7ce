"""Damaged files are imported or rejected with a message; they never cause a crash."""

import json
import re
from collections.abc import Iterator
from functools import partial
from random import Random
from typing import Any

import pytest

from tests.cli.importers.cronicle_samples import API_KEY, CRONICLE, PASSWORD_HASH
from tests.cli.importers.import_samples import (
    APP_ENGINE,
    CLOUD_SCHEDULER,
    CRONTAB,
    DKRON,
    EVENTBRIDGE,
    HEALTHCHECKS,
    KUBERNETES,
    SERVICE,
    TIMER,
    VERCEL,
    WORKFLOW,
)
from tests.cli.importers.terraform_samples import EXPRESSIONS, MODULE, job
from tests.support.scale import scaled
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.files.definitions import parse_documents
from tocsin.cli.imports.render import render_file
from tocsin.importers.detection import Format
from tocsin.importers.discovery.results import Machine
from tocsin.importers.discovery.timers import Timer, scan_timer
from tocsin.importers.errors import InvalidFile
from tocsin.importers.names import NameAllocator
from tocsin.importers.options import ImportOptions
from tocsin.importers.reader import import_file

pytestmark = pytest.mark.slow

HERE = ImportOptions(now=1_767_225_600_000, base="https://shop.example", zone="UTC")
TERRAFORM = {
    "terraform_version": "1",
    "values": {
        "root_module": {
            "resources": [
                {
                    "type": "google_cloud_scheduler_job",
                    "name": "a",
                    "values": {
                        "schedule": "0 3 * * *",
                        "http_target": [{"uri": "https://a.example"}],
                    },
                },
                {
                    "type": "aws_cloudwatch_event_target",
                    "name": "b",
                    "values": {"rule": "x", "arn": "y", "http_target": [{"header_parameters": {}}]},
                },
            ]
        }
    },
}
SAMPLES = {
    Format.KUBERNETES: KUBERNETES,
    Format.APP_ENGINE: APP_ENGINE,
    Format.GITHUB_ACTIONS: WORKFLOW.replace("${{ vars.SHOP_URL }}", "a.example"),
    Format.VERCEL: VERCEL,
    Format.DKRON: DKRON,
    Format.CLOUD_SCHEDULER: CLOUD_SCHEDULER,
    Format.EVENTBRIDGE: EVENTBRIDGE,
    Format.HEALTHCHECKS: HEALTHCHECKS,
    Format.TERRAFORM: json.dumps(TERRAFORM),
}
OTHERS: tuple[Any, ...] = (None, True, -1, 2.5, "", "x", "Mars/Base", [], [1], {}, {"x": 1})


def changed(value: Any) -> Iterator[Any]:
    """The value with each part of it replaced by each of the others."""
    yield from OTHERS
    if not isinstance(value, dict | list):
        return
    for key, part in list(value.items() if isinstance(value, dict) else enumerate(value)):
        for other in changed(part):
            copy = value.copy()
            copy[key] = other
            yield copy


@pytest.mark.parametrize("kind", SAMPLES)
def test_any_other_value_is_rejected_or_imported(kind: Format) -> None:
    documents = parse_documents(SAMPLES[kind], "it")
    outputs = set()
    for document in documents:
        for other in changed(document):
            text = "\n".join(json.dumps(other if one is document else one) for one in documents)
            try:
                _, found = import_file(
                    text, kind, HERE, path="it", parse=partial(parse_documents, where="it")
                )
            except CommandFailed, InvalidFile:
                continue
            outputs.add(render_file(found, "it"))
    assert outputs
    for output in outputs:
        parse_documents(output + "\nend: 1", "what was printed")


def test_any_other_value_in_cronicles_export_is_rejected_or_imported() -> None:
    lines = CRONICLE.splitlines()
    for line in (line for line in lines if line.startswith("global/")):
        key, _, value = line.partition(" - ")
        for other in changed(json.loads(value)):
            text = CRONICLE.replace(line, f"{key} - {json.dumps(other)}")
            try:
                _, found = import_file(text, None, HERE, path="it", parse=json.loads)
                output = render_file(found, "it")
            except InvalidFile as error:
                output = str(error)
            assert API_KEY not in output
            assert PASSWORD_HASH not in output


SCRIPTS = """
B=https://a.example
0 1 * * * . /etc/env; T=$(cat /run/token); curl -u "a:$T" -m 5 "${B:-x}/a" | tee -a x.log
0 2 * * * flock -n /l timeout 5 sh -ec 'sleep 3 && wget -t 2 -qO- $B' || { echo "$?"; exit 1; }
0 3 * * * [ `date` = 1 ] && curl -G --data-urlencode a=b -H "Key: $K" --retry 2 $B
"""
NOISE = [*"\"'`\\$%{}[]()<>|&;#=,.:*-~@ \n\t\0é²", "", "null", "${", "9" * 400, "\\ud800", "1e999"]


def mutate(text, random):
    tokens = re.findall(r"\w+|\W", text)
    for _ in range(random.randint(1, 3)):
        index = random.randrange(len(tokens))
        similar = [one for one in tokens if one.isalnum() == tokens[index].isalnum()]
        tokens[index] = random.choice(random.choice([NOISE, similar, similar]))
    return "".join(tokens)


@pytest.mark.parametrize("kind", Format)
def test_mutated_text_is_imported_or_rejected_without_a_crash(kind):
    random = Random(kind.value)
    for number in range(scaled(150)):
        if kind is Format.CRONICLE:
            text = mutate(CRONICLE, random)
        elif kind is not Format.TERRAFORM:
            text = mutate(SAMPLES.get(kind, CRONTAB + SCRIPTS), random)
        elif number % 4:
            text = job(mutate(random.choice(EXPRESSIONS)[0], random))
        else:
            text = mutate(MODULE, random)
        try:
            _, result = import_file(
                text, kind, HERE, path="it", parse=partial(parse_documents, where="it")
            )
        except CommandFailed, InvalidFile:
            continue
        output = render_file(result, "it")
        assert not re.search("[\ufdd0-\ufdd3]", output), text
        parse_documents(output + "\nend: 1", "the output")


def test_mutated_units_are_converted_or_skipped():
    random = Random(1)
    machine = Machine(host="", zone="UTC", program="tocsin", server=None, now=HERE.now)
    for _ in range(scaled(300)):
        timer, service = (
            mutate(TIMER, random),
            mutate(SERVICE + "SuccessExitStatus=1 USAGE", random),
        )
        source = scan_timer(
            Timer(unit="a", title="a", edit="", timer=timer, service=service),
            NameAllocator(""),
            machine,
        )
        assert len(source.found) + len(source.skipped) == 1
