"""The manual's search finds the answers to users' questions.

``search_questions.tsv`` has 100 questions from GitHub threads of similar tools. It is
model-labelled: a model worded each question, and chose the pages that answer it before any search.

The search was tuned on 80 of them, and finds 78. The other 20 were collected afterwards, and it
finds 18, which is the figure to expect for new questions. If you change the search or the manual
to suit a held-out question, move all 20 to the tuning set and collect new ones.
"""

import csv
import json
import subprocess
from pathlib import Path

import orjson
import pytest
from tools import ui

from tests.project.manual.pages import ROOT
from tocsin.api.site.manual.pages import search_sections

pytestmark = pytest.mark.needs("ui")

HERE = Path(__file__).parent
QUESTIONS = [
    *csv.DictReader((HERE / "search_questions.tsv").read_text().splitlines(), delimiter="\t")
]
FIRST_RESULTS = {
    "daylight saving": "docs/usage/schedules.md#daylight-saving-time",
    "DST": "docs/usage/schedules.md#daylight-saving-time",
    "maintenance window": "docs/monitoring/silences.md",
    "how do I get to the backfilling": "docs/usage/repair-reference.md#backfill-past-dates",
    "backfi": "docs/usage/repair-reference.md#backfill-past-dates",
    "pagerdutty": "docs/monitoring/channels.md#pagerduty",
    "enable 2FA": "docs/operations/security.md#second-factor",
    "delete many jobs": "docs/usage/pause.md#cancel-or-delete-a-job",
    "shut down cleanly": "docs/operations/deployment.md#give-a-node-time-to-stop",
    "TOCSIN_MAX_MONITORS": "docs/operations/configuration.md#limits",
}
AMONG_THREE = {
    "change a job's timeout": "docs/usage/http-jobs.md#change-the-timeout",
    "status page": "docs/monitoring/status-page.md",
    "run a job again": "docs/usage/run-again.md",
}
OTHER_QUERIES = ["zzzzqq (", "how do I", "retrying zzzzqq"]


@pytest.fixture(scope="module")
def sections():
    return list(search_sections())


@pytest.fixture(scope="module")
def results(sections):
    queries = [*(row["question"] for row in QUESTIONS), *FIRST_RESULTS, *AMONG_THREE]
    queries += OTHER_QUERIES
    given = orjson.dumps({"sections": sections, "queries": queries})
    return json.loads(
        subprocess.check_output(["node", HERE / "search.mjs"], input=given, cwd=ui.UI)
    )


@pytest.mark.exhaustive(except_for=["held-out-17"])
@pytest.mark.parametrize(("group", "minimum"), [("tuning", 72), ("held-out", 17)])
def test_questions_find_their_answer_among_three_results(results, group, minimum):
    """The minimums leave room for edits of the manual."""
    answers = {row["question"]: row["pages"].split() for row in QUESTIONS if row["group"] == group}
    assert all((ROOT / page).is_file() for pages in answers.values() for page in pages)
    missed = [
        question
        for question, pages in answers.items()
        if not any(result["url"].partition("#")[0] in pages for result in results[question][:3])
    ]
    print(f"{group}: {len(answers) - len(missed)} of {len(answers)}")
    assert len(answers) - len(missed) >= minimum, missed


def test_topics_names_and_unfinished_or_misspelt_words_lead_to_their_section(results):
    for query, url in FIRST_RESULTS.items():
        assert results[query][0]["url"].startswith(url), query


@pytest.mark.parametrize("query", AMONG_THREE)
def test_a_common_task_is_among_the_first_three_results(results, query):
    assert AMONG_THREE[query] in [result["url"] for result in results[query][:3]]


def test_keywords_belong_to_existing_sections(sections):
    _header, *rows = (ui.UI / "src/manual/keywords.tsv").read_text().splitlines()
    named = dict(row.split("\t") for row in rows)
    assert len(named) == len(rows) > 0
    assert named.keys() - {section.url for section in sections} == set()


def test_a_section_knows_the_texts_of_links_from_its_own_and_other_pages(sections):
    links = {section.url: section.links for section in sections}
    assert {"image", "container image"} <= set(links["docs/operations/deployment.md#image"])
    assert "Helm chart" in links["docs/operations/deployment.md#helm"]


def test_a_query_without_a_known_word_finds_nothing(results):
    assert results["zzzzqq ("] == results["how do I"] == []


def test_one_known_word_is_enough_and_its_forms_are_marked(results):
    marked = {word.lower() for one in results["retrying zzzzqq"] for word in one["excerpt"][1::2]}
    assert {"retry", "retries"} <= marked <= {"retry", "retries", "retried", "retrying"}
