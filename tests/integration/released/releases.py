"""The recorded releases.

Each folder is named after the newest migration of a release, with a number if several releases
share that. It holds a SQLite file and a PostgreSQL dump with one resource of every kind, the API
responses for them, and from format 3 the runner. Only the latest also holds the OpenAPI document,
the commands with their options, the library's signatures, and the features (see ``features.py``).
Never regenerate them with a later version.
"""

import contextlib
import gzip
import json
import subprocess
from pathlib import Path

HERE = Path(__file__).parent

FORMATS = {
    "0005": 1,
    "0007": 2,
    "0016": 3,
    "0030": 4,
    "0032": 5,
    "0037": 6,
    "0042": 7,
    "0044": 7,
    "0044-2": 7,
    "0045": 8,
    "0054": 9,
}
COMMITS = {
    "0005": "c8d41d9",
    "0007": "9aa2209",
    "0016": "6608ba22",
    "0030": "03ba07b9",
    "0032": "569162d2",
    "0037": "de5f6974",
    "0042": "00d001c4",
    "0044": "dffbe98b",
    "0044-2": "c7518d2a8",
    "0045": "6e15e3ede",
    "0054": "14ea00563",
}

MASTER_KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
"""The key with which the stored databases are encrypted."""

KEY = "released-admin-key-0123456789abcdefghij"
ENVIRONMENT = {
    "TOCSIN_BOOTSTRAP_KEY": KEY,
    "TOCSIN_SECRET_KEY": MASTER_KEY,
    "TOCSIN_PUBLIC_URL": "http://tocsin.example.com",
    # Nothing is too old to be kept, and nobody is called.
    "TOCSIN_RETENTION": "36500d",
    "TOCSIN_AUDIT_RETENTION": "36500d",
    "TOCSIN_MONITOR_RETENTION": "3650d",
    "TOCSIN_EGRESS_ALLOW": "",
}

LAST_WITH_ALEMBIC_TABLE = "0016"
"""Later releases keep their revision in ``tocsin_version``. Upgrading this one locks tables."""

OLDEST_RUNNER = "0045"
"""The server refuses the polls of earlier ones."""

RELEASES = sorted(path.name for path in HERE.iterdir() if path.name[0].isdigit())
LATEST = RELEASES[-1]


def revision_of(release):
    return release.partition("-")[0]


def read(release, name):
    return gzip.decompress((HERE / release / f"{name}.gz").read_bytes())


def read_json(release, name):
    return json.loads(read(release, f"{name}.json"))


def releases_with(name):
    return [release for release in RELEASES if (HERE / release / f"{name}.gz").exists()]


def released_code(release, folder):
    """Return the variables with which a node runs a release's source from Git.

    The source is put beside ``folder``, a test's temporary folder, so that a run compiles it once.
    """
    source = folder.with_name(f"source-{release}")
    if not source.exists():
        _extract(release, folder)
        with contextlib.suppress(OSError):  # Another worker was faster.
            (folder / "src").rename(source)
    assert source.is_dir()
    return {"PYTHONPATH": str(source)}


def _extract(release, folder):
    archive = subprocess.run(
        ["git", "archive", COMMITS[release], "src"],
        cwd=HERE.parents[2],
        capture_output=True,
        check=False,
    )
    assert archive.returncode == 0, f"{archive.stderr}; in a shallow clone: git fetch --unshallow"
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
