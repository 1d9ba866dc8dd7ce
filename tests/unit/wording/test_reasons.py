"""Each warning that belongs to a job or monitor has a short name to show beside its health."""

from tocsin.domain.components.problem import PROBLEM_KINDS, owner_of_component
from tocsin.domain.wording.reasons import WARNING_LABELS


def test_every_kind_of_problem_that_has_an_owner_has_a_label():
    owned = {
        name for name, kind in PROBLEM_KINDS.items() if owner_of_component(f"{kind.component}/a")
    }
    assert set(WARNING_LABELS) == owned
