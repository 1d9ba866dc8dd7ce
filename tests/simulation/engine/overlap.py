"""The overlap policy that a definition gets: docs/usage/lifecycle.md."""


def overlap_policy(definition):
    queues = "{{ since" in str(definition["target"])
    return "queue" if queues and definition["overlap"] == "allow" else definition["overlap"]
