"""What a list that can be filtered says when it has no rows."""

from collections.abc import Mapping

_FIRST_STEPS = {
    "jobs": "create one with `tocsin jobs create NAME --every 5m --url URL`",
    "monitors": "create one with `tocsin monitors create NAME --every 1d`",
    "runs": "start one with `tocsin jobs trigger JOB`",
}
_NOT_FILTERS = {"sort", "include"}


def describe_empty_list(collection: str, params: Mapping[str, object]) -> str:
    """Say how to create the first item, unless a filter may have hidden it."""
    if any(value for name, value in params.items() if name not in _NOT_FILTERS):
        return f"there are no such {collection}"
    return f"there are no {collection}; {_FIRST_STEPS[collection]}"
