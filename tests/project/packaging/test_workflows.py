"""The GitHub workflows are valid, and publish only what was tested."""

import shutil
from pathlib import Path

import pytest
import yaml

from tests.support.processes.installing import run

ROOT = Path(__file__).parents[3]
FILES = sorted(ROOT.glob(".github/workflows/*.yml"))
WORKFLOWS = {path.stem: yaml.safe_load(path.read_text()) for path in FILES}
RELEASE = WORKFLOWS["release"]["jobs"]
ON = True
"""YAML 1.1 reads the key ``on`` as a boolean."""


def commands(job):
    return [step["run"] for step in job.get("steps", []) if "run" in step]


def waits_for(name):
    needs = RELEASE[name].get("needs", [])
    direct = {needs} if isinstance(needs, str) else set(needs)
    return direct.union(*map(waits_for, direct))


@pytest.mark.needs("actionlint", "shellcheck")
def test_actionlint_and_shellcheck_find_nothing():
    run(shutil.which("actionlint"), *FILES, cwd=ROOT)
    scripts = [*ROOT.glob("tools/ci/*.sh"), *ROOT.glob("deploy/*.sh")]
    options = ("--external-sources", "--source-path=SCRIPTDIR")
    run(shutil.which("shellcheck"), *options, *scripts, cwd=ROOT)


def test_the_steps_that_build_and_publish_are_the_scripts_in_tools():
    jobs = [*WORKFLOWS["build"]["jobs"].values(), *RELEASE.values()]
    scripts = [path for path in ROOT.glob("tools/ci/*") if path.stat().st_mode & 0o100]
    assert sorted(ROOT / command for job in jobs for command in commands(job)) == sorted(scripts)


def test_only_a_tag_publishes_and_only_after_all_tests_and_builds():
    assert all(one["permissions"] == {"contents": "read"} for one in WORKFLOWS.values())
    may_write = {
        (workflow, name): [scope for scope, right in job["permissions"].items() if right == "write"]
        for workflow, content in WORKFLOWS.items()
        for name, job in content["jobs"].items()
        if "permissions" in job
    }
    assert may_write == {
        ("release", "registry"): ["packages"],
        ("release", "pypi"): ["id-token"],
        ("release", "release"): ["contents"],
    }
    assert WORKFLOWS["release"][ON] == {"push": {"tags": ["v*"]}}
    assert not any("if" in job for job in RELEASE.values())
    for _, name in may_write:
        assert waits_for(name) >= {"tag", "test", "build"}
    assert waits_for("release") >= {"registry", "pypi"}
    assert yaml.safe_load(RELEASE["test"]["with"]["targets"]) == ["test", "test-slow", "audit"]


def test_both_packages_use_trusted_publishing():
    assert RELEASE["pypi"]["strategy"]["matrix"] == {"package": ["tocsin", "tocsin-client"]}
    assert RELEASE["pypi"]["steps"][-1]["uses"].startswith("pypa/gh-action-pypi-publish@")
    assert not any("secrets." in path.read_text() for path in FILES)


def test_every_push_builds_both_images_and_runs_the_first_job_on_macos():
    assert WORKFLOWS["build"][ON]["push"] == {"branches": ["**"]}
    image, macos = (WORKFLOWS["build"]["jobs"][name] for name in ("image", "macos"))
    assert commands(image) == ["tools/ci/build_image.sh"]
    assert [one.endswith("-arm") for one in image["strategy"]["matrix"]["runner"]] == [False, True]
    assert macos["runs-on"].startswith("macos-")
    assert commands(macos) == ["tools/ci/first_job.sh"]


def test_the_fast_and_the_slow_tests_are_parallel_jobs():
    matrix = WORKFLOWS["test"]["jobs"]["test"]["strategy"]["matrix"]
    assert '["test", "test-slow"]' in matrix["target"]


FIRST_ON_NODE_24 = {
    "actions/checkout": 5,
    "actions/download-artifact": 7,
    "actions/setup-node": 5,
    "actions/setup-python": 6,
    "actions/upload-artifact": 6,
    "astral-sh/setup-uv": 7,
    "azure/setup-helm": 5,
    "mamba-org/setup-micromamba": 3,
}
"""The first major version of each JavaScript action that declares `node24`."""


def test_every_javascript_action_is_made_for_node_js_24():
    """GitHub's runners no longer have Node.js 20, and actionlint does not check for it."""
    jobs = [job for workflow in WORKFLOWS.values() for job in workflow["jobs"].values()]
    used = {step["uses"] for job in jobs for step in job.get("steps", []) if "uses" in step}
    used.remove("pypa/gh-action-pypi-publish@release/v1")  # It runs in a container.
    for action, _, major in (reference.partition("@v") for reference in used):
        assert int(major) >= FIRST_ON_NODE_24[action], action
