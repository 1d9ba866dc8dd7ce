"""Which period a run belongs to."""

import pytest
from msgspec.structs import replace

from tests.support.tables import table
from tests.unit.periods.facts import NOW, YESTERDAY, T, job, key_of, ran, retried, triggered
from tocsin.domain.jobs.parameters import Parameter
from tocsin.domain.periods.identity import PeriodKey, group_by_period, params_variant, period_key

SPEC = job(params={"region": Parameter(default="eu")}).subject.spec
SCHEDULED, TRIGGER = ran("failed"), triggered("failed", T)
BODY = retried("failed", input="{}")


@pytest.mark.parametrize(
    ("key", "text"),
    [
        (PeriodKey(5), "p5"),
        (PeriodKey(5, TRIGGER.id), f"p5_{TRIGGER.id}"),
        (PeriodKey(5, "", "custom"), "p5__custom"),
        (PeriodKey(5, TRIGGER.id, "custom"), f"p5_{TRIGGER.id}_custom"),
    ],
)
def test_a_key_and_its_id_lead_to_each_other(key, text):
    assert key.id == text
    assert PeriodKey.from_id(text) == key
    assert key.is_regular is (text == "p5")


@table(
    "text",
    {
        "an empty text names no time": "",
        "a time needs the prefix p": "5",
        "a trigger is named by its UUID": "p5_trigger",
        "a time is not negative": "p-5",
    },
)
def test_other_text_is_no_id(text):
    assert PeriodKey.from_id(text) is None


def test_a_triggers_period_can_have_begun_with_the_trigger_or_with_a_childs_run():
    assert PeriodKey(T).first_run_ids("pay") == (SCHEDULED.id,)
    inherited = ran("failed", salt=TRIGGER.id)
    assert key_of(TRIGGER).first_run_ids("pay") == (inherited.id, TRIGGER.id)


def test_only_parameters_that_differ_from_the_defaults_have_a_variant():
    assert params_variant(SPEC, None) == params_variant(SPEC, {"region": "eu"}) == ""
    us, asia = (params_variant(SPEC, {"region": name}) for name in ("us", "asia"))
    assert us != asia
    assert len(us) == 16, "stored marks and entries have variants of this length"


@pytest.mark.parametrize(
    ("run", "key"),
    [
        (SCHEDULED, PeriodKey(T)),
        (TRIGGER, key_of(TRIGGER)),
        (replace(TRIGGER, input="{}"), key_of(TRIGGER)),
        (triggered("failed", original_fire_time=T), PeriodKey(T)),
        (ran("failed", trigger_id="parent"), PeriodKey(T, "parent")),
        (retried("failed", retry_of=SCHEDULED.id), PeriodKey(T)),
        (retried("failed", retry_of=TRIGGER.id), key_of(TRIGGER)),
        (retried("failed", NOW, retry_of=BODY.id), PeriodKey(T)),
        (retried("failed", retry_of=ran("misfired", YESTERDAY, salt="range").id), PeriodKey(T)),
        (BODY, PeriodKey(T, "", BODY.id)),
        (retried("failed", NOW, retry_of=BODY.id, input="{}"), PeriodKey(T, "", BODY.id)),
        (retried("failed", partial=True, variant="abc"), PeriodKey(T, "", "abc")),
        (retried("failed", partial=True, params={"region": "eu"}), PeriodKey(T, "", "custom")),
    ],
)
def test_a_runs_trigger_time_and_inputs_decide_its_period(run, key):
    assert period_key(SPEC, run) == key


def test_a_repeat_stays_with_the_run_that_it_repeats():
    second = retried("failed", retry_of=TRIGGER.id)
    third = retried("failed", NOW, retry_of=second.id)
    groups = group_by_period(SPEC, [third, SCHEDULED, second, TRIGGER])
    assert groups == {PeriodKey(T): [SCHEDULED], key_of(TRIGGER): [third, second, TRIGGER]}
