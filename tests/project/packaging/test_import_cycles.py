"""No module imports itself through others, even lazily or only for types."""

from graphlib import TopologicalSorter

import grimp


def test_modules_have_no_import_cycle() -> None:
    graph = grimp.build_graph("tocsin", cache_dir=None)
    imports = {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
    assert len(imports) > 100
    TopologicalSorter(imports).prepare()  # raises CycleError, which lists the modules
