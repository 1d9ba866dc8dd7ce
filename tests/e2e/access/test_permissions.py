"""A control is available exactly if the key may call the route that it leads to.

An admin uses every control of every page while the browser withholds all changes. That shows each
control's route, whose declared permission then predicts what limited keys must see.
"""

import pytest

from tests.e2e.explorer import Explorer, create_resources, pages

ACTIONS = ("trigger", "pause", "resume", "retry", "cancel", "acknowledge", "define", "admin")
KEYS = [
    {"actions": ["read", "trigger", "pause", "resume", "retry"]},
    {"actions": ["read", "trigger", "cancel", "acknowledge", "define"]},
    {"actions": ["read", "pause", "cancel", "admin"]},
    {"actions": ["read", "resume", "acknowledge", "admin"]},
    {"actions": ["read", "retry", "define"]},
    {"tags": ["ours"]},
]
"""For any two actions, one key has the first without the second."""


@pytest.mark.exhaustive
def test_controls_follow_the_permissions_of_their_routes(visit, node, receiver):
    resources = create_resources(node, receiver)
    admin = Explorer(visit())
    controls = sorted(control for path in pages(resources) for control in admin.available(path))
    required = {control: found for control in controls if (found := admin.use(control))}
    assert {permission.action for permission in required.values()} == set(ACTIONS)

    admin.page.close()

    wrong = []
    for number, limits in enumerate(KEYS):
        key = {"name": f"key-{number}", "role": "admin", "namespace": "*"} | limits
        limited = Explorer(visit(key=node.post("/keys", key)["key"]))
        paths = dict.fromkeys(control[0] for control in required)
        available = {control for path in paths for control in limited.available(path)}
        for control, permission in required.items():
            allowed = {permission.action, permission.also} <= {
                None,
                *limits.get("actions", ACTIONS),
            }
            if permission.all_tags and "tags" in limits:
                allowed = False
            if allowed != (control in available):
                wrong.append((limits, control, "missing" if allowed else "offered"))
        limited.page.close()
    assert not wrong, "\n".join(map(str, wrong))
