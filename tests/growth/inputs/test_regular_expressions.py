"""Every regular expression in the source takes linear time, whatever the text."""

import re
from functools import partial

import pytest

from tests.growth.inputs.backtracking import derive_texts
from tests.growth.inputs.expressions import (
    SOURCE,
    Expression,
    find_browser_expressions,
    find_expressions,
)
from tests.growth.inputs.growth import find_growth, measure
from tests.support import scale
from tocsin.domain.access.shared_issuers import SHARED_ISSUERS
from tocsin.domain.schedule import dialects

LENGTH = 2_000
FLOOR = 0.0002
"""At that length, the quickest quadratic expression takes several times as long."""


BUILT_AT_RUNTIME = {
    "tocsin.domain.access.shared_issuers": lambda: [
        issuer.named_owner for issuer in SHARED_ISSUERS
    ],
    "tocsin.domain.schedule.dialects": lambda: [
        re.compile(layout.mark) for layout in dialects._BARE
    ],
    "tocsin.domain.numbers.labelled_lines": "it matches once, and all but one repetition are short",
    "tocsin.domain.numbers.scanner": "it matches once, and its one repetition leads to a literal",
    "tocsin.domain.runners.output_files": "its one repetition has at most 200 characters",
    "tocsin.domain.search.terms": "it has no repetition",
    "tocsin.delivery.auth.aws": "its one repetition ends at the character that must follow",
    "tocsin.cli.imports.import_command": "it matches options whole, against classes in sequence",
    "tocsin.importers.formats.cronicle.export": "it has no repetition",
    "tocsin.standalone.cron.commands": "it matches an option whole, against one class and a letter",
    "tocsin.store.sqlite.automatic_backups": "it has no unbounded repetition",
    "tocsin.store.sqlite.checks": "it reads /proc/locks",
}
"""Examples of the expressions that the source does not show, or why none is needed."""


def is_plainly_linear(read, text):
    """Whether a text is cheap, or costs about as much as ten short ones. Few need a longer one."""
    if (cost := measure(read, text(LENGTH))) < FLOOR:
        return True
    tenths = measure(lambda short: [read(short) for _ in range(10)], text(LENGTH // 10))
    return cost < 1.25 * tenths


def find_fault(expression):
    run = getattr(expression.pattern, expression.method)
    is_binary = isinstance(expression.pattern.pattern, bytes)
    read = (lambda text: run(text.encode("latin-1"))) if is_binary else run
    for text in derive_texts(expression.pattern, mixed=scale.exhaustive):
        if is_plainly_linear(read, text):
            continue
        # Twice, because among thousands of such short calls a busy machine slows some fourfold.
        find = partial(find_growth, read, text, LENGTH, floor=FLOOR)
        if growth := find() and find():
            return f"{expression.place} {expression.pattern.pattern!r}: {text}: {growth}"
    return None


def test_every_regular_expression_takes_linear_time():
    inventory = find_expressions()
    assert inventory.built_at_runtime == BUILT_AT_RUNTIME.keys()
    assert len(inventory.expressions) > 400
    examples = [
        Expression(module, pattern, "findall")
        for module, build in BUILT_AT_RUNTIME.items()
        if callable(build)
        for pattern in build()
    ]
    distinct = {(use.pattern, use.method): use for use in (*inventory.expressions, *examples)}

    faults = list(filter(None, map(find_fault, distinct.values())))

    assert not faults, "\n".join(faults)


WILDCARD_USERS = {
    "client/sources/inventory.py": "an adapter's own patterns, in its own process",
    "domain/access/sso_role_rules.py": "the patterns are settings, and have only `*`",
    "domain/calls/aws.py": "the patterns are constants",
    "importers/shell/conditions.py": "it limits a pattern's length and classes",
    "node/lost_database.py": "it escapes the name of the database's file",
    "node/master_key.py": "it escapes the name of the key's file",
    "standalone/runner/config.py": "the patterns are in the host's own file",
    "standalone/watch/settings.py": "the patterns are options of the host's own command",
}
"""Why each may use ``fnmatch``, which takes quadratic time to compile unclosed brackets."""


def test_fnmatch_compiles_no_unchecked_pattern():
    users = {
        path.relative_to(SOURCE).as_posix()
        for path in SOURCE.rglob("*.py")
        if re.search(r"(?:import|from) (?:fnmatch|glob)\b", path.read_text())
    }
    assert users == WILDCARD_USERS.keys()


@pytest.mark.filterwarnings("ignore:Possible nested set")
def test_every_regular_expression_of_the_web_ui_takes_linear_time():
    expressions = find_browser_expressions()
    assert len(expressions) > 50
    assert not list(filter(None, map(find_fault, expressions)))


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("pattern", "method"),
    [
        (r"\{\{\s*([^{}]*?)\s*\}\}", "findall"),
        (r"(a+)+b", "fullmatch"),
        (r"^ +| +$", "search"),
        (r"@.+\.", "findall"),
        (r"(?m)^\s*url", "search"),
    ],
)
def test_an_expression_that_backtracks_is_found(pattern, method):
    assert find_fault(Expression("example", re.compile(pattern), method))
