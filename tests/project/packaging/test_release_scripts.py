"""The scripts in ``tools/ci``. Stand-ins replace Docker, and whatever would publish."""

import hashlib
import json
import re
import tarfile
import zipfile
from email import message_from_bytes

import pytest
import yaml

from tests.project.hosts.installation import copy_checkout
from tests.project.packaging.checkout import IMAGE, REPOSITORY, ROOT, VERSION, Checkout
from tests.support.processes.process import free_port

pytestmark = pytest.mark.needs("linux")

CHANGELOG = f"""# Changelog

## {VERSION}

### New

- [Pools](docs/usage/pools.md#size), [before](#010), [SemVer](https://semver.org/), `a[0](b)`

## 0.1.0

- Old news
"""


@pytest.fixture
def checkout(tmp_path):
    made = Checkout(tmp_path)
    made.write("CHANGELOG.md", CHANGELOG)
    return made


def test_the_notes_have_the_versions_changes_and_the_repositorys_addresses(checkout):
    checkout.run("tools/ci/check_tag.sh")
    notes, files = checkout.read("dist/notes.md"), f"{REPOSITORY}/blob/v{VERSION}"
    assert notes.startswith(
        f"### New\n\n- [Pools]({files}/docs/usage/pools.md#size), "
        f"[before]({files}/CHANGELOG.md#010), [SemVer](https://semver.org/), `a[0](b)`\n"
    )
    assert "Old news" not in notes
    assert f"`{IMAGE}:{VERSION}`" in notes
    assert "`oci://ghcr.io/acme/charts/tocsin`" in notes


@pytest.mark.parametrize(
    ("name", "replacement", "message"),
    [
        ("pyproject.toml", "9.9.9", f"The tag is v{VERSION}, but"),
        ("pyproject.toml", "1.0.0.dev1", "needs the form X.Y.Z"),
        ("deploy/helm/tocsin/Chart.yaml", "0.0.1", "Chart.yaml is out of date"),
        ("CHANGELOG.md", "Unreleased", f"must begin with a section '## {VERSION}'"),
    ],
)
def test_a_file_with_another_version_stops_the_release(checkout, name, replacement, message):
    checkout.write(name, checkout.read(name).replace(VERSION, replacement))
    assert message in checkout.run("tools/ci/check_tag.sh", succeeds=False)


@pytest.mark.slow
def test_a_release_candidate_is_published_but_not_as_the_latest_version(checkout):
    for name in ("pyproject.toml", "CHANGELOG.md"):
        checkout.write(name, checkout.read(name).replace(VERSION, "1.0.0rc1"))
    for _ in range(2):
        checkout.run("python3", "tools/sync_version.py")
    chart = yaml.safe_load(checkout.read("deploy/helm/tocsin/Chart.yaml"))
    assert (chart["version"], chart["appVersion"]) == ("1.0.0-rc1", "1.0.0rc1")
    checkout.run("tools/ci/check_tag.sh", GITHUB_REF_NAME="v1.0.0rc1")
    assert "`--version 1.0.0-rc1`" in checkout.read("dist/notes.md")

    checkout.replace("helm")
    for name in ("tocsin/a.whl", "tocsin-client/b.whl", "tocsin-1.0.0-rc1.tgz", "tocsin.pyz"):
        checkout.write(f"dist/{name}")
    checkout.run("tools/ci/publish_to_registry.sh")
    checkout.run("tools/ci/publish_release.sh")
    *_, image, chart, page = checkout.calls
    assert f"--tag {IMAGE}:1.0.0rc1 {IMAGE}:1.0.0rc1-amd64" in image
    assert chart.startswith("helm push dist/tocsin-1.0.0-rc1.tgz ")
    assert " --prerelease " in page


@pytest.mark.slow
def test_the_compose_file_of_a_release_names_its_image(checkout):
    checkout.run("tools/ci/check_tag.sh")
    wanted = yaml.safe_load(checkout.read("compose.yaml"))
    del wanted["services"]["tocsin"]["build"]
    wanted["services"]["tocsin"]["image"] = f"{IMAGE}:{VERSION}"
    assert yaml.safe_load(checkout.read("dist/compose.yaml")) == wanted


@pytest.mark.needs("helm")
def test_the_packed_chart_names_the_image_of_its_release(checkout):
    assert f"{IMAGE}:{VERSION}" in checkout.run("tools/ci/build_chart.sh")
    with tarfile.open(checkout.root / f"dist/tocsin-{VERSION}.tgz") as chart:
        assert yaml.safe_load(chart.extractfile("tocsin/Chart.yaml"))["sources"] == [REPOSITORY]
        rules = chart.extractfile("tocsin/files/rules.yml").read()
    assert rules == (ROOT / "deploy/prometheus/rules.yml").read_bytes()


@pytest.mark.needs("openssl")
@pytest.mark.parametrize("fires", [True, False])
def test_an_image_is_kept_only_if_it_fires_a_job_in_compose(checkout, fires):
    checkout.replace("docker", '[ "$1" != version ] || echo arm64')
    checkout.write("tools/smoke_test.py", f"raise SystemExit({not fires})")
    checkout.run("tools/ci/build_image.sh", succeeds=fires)
    _, build, *_, up, outcome, down = checkout.calls
    image = f"{IMAGE}:{VERSION}-arm64"
    assert build.startswith(f"docker build --tag {image} --build-arg REVISION=0123abc ")
    assert f"image.source={REPOSITORY} " in build
    assert " up --wait --no-build " in up
    saved = f"docker save --output dist/image-arm64.tar {image}"
    assert outcome == saved if fires else outcome.endswith(" logs --tail 200")
    assert down.endswith(" down --volumes")


def test_both_architectures_are_pushed_under_one_tag_and_then_the_chart(checkout):
    checkout.replace("helm")
    checkout.run("tools/ci/publish_to_registry.sh")
    image = f"{IMAGE}:{VERSION}"
    assert checkout.calls == [
        "docker login ghcr.io --username ada --password-stdin",
        "helm registry login ghcr.io --username ada --password-stdin",
        "docker load --input dist/image-amd64.tar",
        f"docker push {image}-amd64",
        "docker load --input dist/image-arm64.tar",
        f"docker push {image}-arm64",
        f"docker buildx imagetools create --tag {image} --tag {IMAGE}:latest "
        f"{image}-amd64 {image}-arm64",
        f"helm push dist/tocsin-{VERSION}.tgz oci://ghcr.io/acme/charts",
    ]


def test_the_release_page_gets_every_file_with_its_checksum(checkout):
    files = ["tocsin/a.whl", "tocsin-client/b.whl", f"tocsin-{VERSION}.tgz", "tocsin.pyz"]
    files.append("compose.yaml")
    for name in files:
        checkout.run("tools/ci/publish_release.sh", succeeds=False)
        checkout.write(f"dist/{name}", name)
    checkout.run("tools/ci/publish_release.sh")
    [call] = checkout.calls
    assert "--prerelease" not in call
    assert call.startswith(f"gh release create v{VERSION} --repo {REPOSITORY} ")
    assert re.findall(r"dist/(\S+)", call) == ["notes.md", *files, "SHA256SUMS"]
    assert checkout.read("dist/SHA256SUMS").splitlines() == [
        f"{hashlib.sha256(name.encode()).hexdigest()}  {name.split('/')[-1]}" for name in files
    ]


@pytest.mark.exhaustive
@pytest.mark.needs("git", "ui", "curl", "openssl")
def test_the_built_packages_run_say_beta_and_carry_the_licences_of_the_web_ui(checkout):
    copy_checkout(checkout.root)
    assert "The job fired" in checkout.run("tools/ci/build_packages.sh")
    dist = checkout.root / "dist"
    assert zipfile.is_zipfile(dist / "tocsin.pyz")
    for package in ("tocsin-client", "tocsin"):
        wheel, archive = sorted((dist / package).iterdir())
        assert (wheel.suffix, archive.suffix) == (".whl", ".gz")
        with zipfile.ZipFile(wheel) as content:
            files = {name.split("/", 1)[1]: content.read(name) for name in content.namelist()}
        fields = message_from_bytes(files["METADATA"])
        assert "Development Status :: 4 - Beta" in fields.get_all("Classifier")
        assert f"Repository, {REPOSITORY}" in fields.get_all("Project-URL")
    licences = files["ui/static/licenses.md"].decode()
    for library in json.loads((ROOT / "ui/package.json").read_text())["dependencies"]:
        assert f"\n## {library} - " in licences


@pytest.mark.exhaustive
@pytest.mark.needs("git", "ui", "curl")
def test_the_script_for_macos_runs_the_first_job_in_a_new_checkout(checkout):
    copy_checkout(checkout.root)
    assert "The job fired" in checkout.run("tools/ci/first_job.sh", str(free_port()))


@pytest.mark.needs("curl")
def test_the_script_for_macos_fails_if_make_run_does(checkout):
    checkout.replace("make", "exit 2")
    checkout.replace("sleep")
    output = checkout.run("tools/ci/first_job.sh", str(free_port()), succeeds=False)
    assert "ended before the server was ready" in output
