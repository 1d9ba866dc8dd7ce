"""The overlap policy that a definition gets: docs/usage/on-demand.md."""


def overlap_policy(definition):
    is_strict = definition.get("after") or definition.get("delivery") == "at_most_once"
    queues = is_strict and "{{ since" in str(definition["target"])
    return "queue" if queues and definition["overlap"] == "allow" else definition["overlap"]
