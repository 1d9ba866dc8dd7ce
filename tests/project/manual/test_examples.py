"""Every example in the manual runs, or is exempt by a rule in ``exemptions.py``.

Examples must succeed. The output that the manual shows for them is not compared.
"""

import re
from contextlib import ExitStack
from itertools import takewhile

import httpx
import pytest
import typer

from tests.project.manual import exemptions
from tests.project.manual.definitions import run_json, run_yaml
from tests.project.manual.pages import PAGES, ROOT, Unclassified, blocks, commands, inline_code
from tests.project.manual.sandbox import Sandbox
from tests.support.scale import is_in_sample, sampled
from tocsin.cli.main import app
from tocsin.node.settings import Settings
from tocsin.standalone.runner.config import parse_config

TEXTS = {str(page.relative_to(ROOT)): page.read_text("utf-8") for page in PAGES}
BLOCKS = [block for text in TEXTS.values() for block in blocks(text)]
SHELLS = {"console", "sh"}
COMMANDS = [command for block in BLOCKS if block[0] in SHELLS for command in commands(*block)]
INLINE = sorted({code for text in TEXTS.values() for code in inline_code(text)})


@pytest.fixture
def sandbox(tmp_path):
    with ExitStack() as stack:
        yield Sandbox(tmp_path, stack)


def run_block(sandbox, language, text):
    if exemptions.is_exempt_block(language, text):
        return
    if language in SHELLS and (lines := list(commands(language, text))):
        for command in lines:
            if not exemptions.is_exempt_command(command):
                sandbox.shell(command)
    elif language == "bash" and text.startswith("#!"):
        sandbox.run("/bin/bash", "-nc", text)
        sandbox.last_file = text
    elif language == "json":
        run_json(sandbox, text)
    elif language == "yaml":
        run_yaml(sandbox, text)
    elif language == "toml" and "[commands." in text:
        parse_config(text)
    elif language == "python":
        sandbox.python(text)
    elif language == "ini" and re.match(r"(# .*\n)?TOCSIN_", text):
        variables = {f"TOCSIN_{name.upper()}" for name in Settings.model_fields}
        lines = [line for line in text.splitlines() if not line.startswith("# ")]
        assert {line.partition("=")[0] for line in lines} <= variables
    elif re.search(r"^([\d*/,-]+ +){5}\S", text, re.MULTILINE):
        (sandbox.folder / "crontab").write_text(sandbox.rewrite(text))
        sandbox.shell("crontab -l | tocsin import -")
    else:
        raise Unclassified("no rule runs or exempts this block")


RUN_BY_TEST_README = {"README.md", "docs/tutorial.md"}
PAGES = [page for page, text in TEXTS.items() if "```" in text and page not in RUN_BY_TEST_README]


@pytest.mark.needs("curl", "jq", "openssl")
@pytest.mark.parametrize("page", sampled(PAGES, *(one for one in PAGES if is_in_sample(one, 3))))
def test_the_examples_of_a_page_run(sandbox, page):
    found = blocks(TEXTS[page])
    assert 2 * len(found) == TEXTS[page].count("```"), "a fence was not recognized"
    for language, text in found:
        try:
            run_block(sandbox, language, text)
        except Exception as error:
            error.add_note(f"in this example of {page}:\n{text}")
            raise


@pytest.mark.needs("curl", "jq", "openssl")
def test_wrong_and_unclassified_examples_fail(sandbox):
    for language, text, message in (
        ("console", "$ curl -X PATCH localhost:8080/api/v1/channels", "405"),
        ("console", "$ tocsin jobs list --colour | sort", "No such option"),
        ("json", '{"cron": "0 25 * * *"}', "422"),
        ("json", '{"colour": "red"}', "no rule"),
        ("console", "$ echo 1 | unknown-program", "no rule"),
        ("console", "output without a command", "no rule"),
        ("toml", "a = 1", "no rule"),
    ):
        with pytest.raises(AssertionError, match=message):
            run_block(sandbox, language, text)


def test_every_exemption_is_used():
    for pattern in exemptions.COMMANDS:
        assert any(re.match(pattern, command) for command in COMMANDS), pattern
    for language, pattern in exemptions.BLOCKS:
        assert any(name == language and re.match(pattern, text) for name, text in BLOCKS), pattern


def test_requests_named_in_the_text_have_routes(sandbox):
    """Without a key or body, a route rejects a request, but not with 404 or 405."""
    assert sandbox.node.alive
    with httpx.Client(base_url=sandbox.url, trust_env=False) as client:

        def exists(request):
            method, path = request.split()[:2]
            return any(
                client.request(method, prefix + path).status_code not in {404, 405}
                for prefix in ("", "/api/v1", "/compat/scheduled-db")
            )

        requests = [code for code in INLINE if re.match(r"(GET|POST|PUT|PATCH|DELETE) /", code)]
        wrong = ["PATCH /api/v1/channels", "GET /nothing"]
        assert requests
        assert [request for request in [*requests, *wrong] if not exists(request)] == wrong


def test_commands_named_anywhere_exist_with_their_options():
    root = typer.main.get_command(app)
    context = typer.Context(root, resilient_parsing=True)

    def exists(line):
        words = list(takewhile(lambda word: word not in {"--", "|", "#"}, line.split()[1:]))
        command, options = root, {"--help", "--help-all"}
        while command is not None:
            for parameter in command.params:
                options.update(parameter.opts, parameter.secondary_opts)
            if not (hasattr(command, "get_command") and words and words[0][0].islower()):
                return {word.partition("=")[0] for word in words if word[:2] == "--"} <= options
            _, command, words = command.resolve_command(context, words)
        return False

    steps = "".join(text for name, text in BLOCKS if name == "yaml").replace("\\\n", " ")
    lines = [*INLINE, *COMMANDS, *map(str.strip, steps.splitlines())]
    wrong = ["tocsin jobs lst", "tocsin serve --prot 1"]
    named = [line for line in [*lines, *wrong] if line.startswith("tocsin ")]
    assert [line for line in named if not exists(line)] == wrong


def test_make_targets_exist():
    targets = set(re.findall(r"^([\w./-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    for line in [*INLINE, *COMMANDS]:
        if named := re.match(r"(?:sudo )?make((?: [a-z][a-z./-]*)+)", line):
            assert set(named[1].split()) <= targets, line


def test_a_page_that_installs_only_the_client_does_not_import_the_whole_package():
    pages = [text for text in TEXTS.values() if re.search(r"(?m)^\$ pip install \S+/client$", text)]
    assert pages
    assert not [text for text in pages if re.search(r"(?m)^(from|import) tocsin\b", text)]
