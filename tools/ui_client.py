"""Generate the types of the web UI's client from the API: ``ui/src/api/schema.ts``.

The file is not in Git. ``make lint`` generates it for the type checker, and no build needs it.
"""

import json
import sys
import tempfile
from pathlib import Path
from unittest.mock import Mock

import ui

from tocsin.api.app import create_api


def document() -> str:
    """The OpenAPI document, without starting anything."""
    # Routes close over their collaborators, and call none of them before the first request.
    api = create_api(Mock(version="0", ui=None, demo=True, compat=None))
    return json.dumps(api.openapi())


def main() -> int:
    """Write the file."""
    # A build or a type check may be reading the sources now. The file is therefore made outside
    # them, but on the same file system, and then replaces the old one in a single step.
    scratch = ui.ROOT / ".tools"
    scratch.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=scratch) as folder:
        described, made = Path(folder, "openapi.json"), Path(folder, "schema.ts")
        described.write_text(document())
        try:
            ui.npm("run", "--silent", "client", "--", str(described), "--output", str(made))
        except ui.Unable as error:
            print(error, file=sys.stderr)
            return 1
        made.replace(ui.UI / ui.SCHEMA)
    return 0


if __name__ == "__main__":
    sys.exit(main())
