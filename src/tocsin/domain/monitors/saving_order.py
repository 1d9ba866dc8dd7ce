"""The order in which several monitors are saved, so that each finds its parent."""

from collections.abc import Mapping


def order_by_parent[K](parents: Mapping[K, K | None]) -> list[K]:
    """Order the keys so that each follows its parent. Otherwise they keep their order.

    A parent that is not a key is ignored. The members of a cycle come in any order.
    """
    ordered: dict[K, None] = {}
    for key in parents:
        line: dict[K, None] = {}
        ancestor: K | None = key
        while ancestor is not None and ancestor in parents:
            if ancestor in ordered or ancestor in line:
                break
            line[ancestor] = None
            ancestor = parents[ancestor]
        ordered |= dict.fromkeys(reversed(line))
    return list(ordered)
