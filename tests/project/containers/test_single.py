"""The root ``compose.yaml`` on a real engine, with the commands of its page in the manual."""

import shutil
import signal
import subprocess
import threading

import httpx
import pytest

from tests.integration.released.releases import COMMITS
from tests.project.containers import stand_ins
from tests.project.containers.docker_host import (
    ADDRESS,
    NEEDS,
    URL,
    Api,
    follow_link,
    send,
    wait_until_ready,
)
from tests.project.containers.docker_page import EXEC, RECEIVER, UP, add_channel, follow, start
from tests.project.deploy.deploy_files import ROOT
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import KEY, wait_until

pytestmark = [pytest.mark.exhaustive, pytest.mark.alone, pytest.mark.needs(*NEEDS)]

FORMER_COMMAND = """docker run --detach --publish 127.0.0.1:8080:8080 --volume tocsin:/data \
    --stop-timeout 45 --env TOCSIN_PUBLIC_URL=http://127.0.0.1:8080 \
    --add-host host.docker.internal:host-gateway --env-file .env example.com/tocsin:0.6.0"""
"""That of the manual of 0.6.0, with the way to the receiver."""


def check_alert(host, receiver, name):
    """Cause a failure as the guide to the first alert does."""
    host.shell(f"{EXEC} tocsin monitors create {name} --every 1d")
    host.shell(f"{EXEC} tocsin monitors trigger {name} --status failed")
    [alert, *_] = wait_until(
        lambda: [call for call in receiver.service.asked if name.encode() in call.raw], "an alert"
    )
    assert f"{URL}/ns/default/incidents/".encode() in alert.raw


@pytest.fixture
def api(host, receiver):
    """A running installation with a channel, and a job that calls every second."""
    follow(host, "Change settings")
    api = start(host)
    add_channel(api)
    api.add_ticking_job(f"{RECEIVER}/tick")
    receiver.wait_for_ticks()
    return api


def test_a_clone_gives_an_alert_with_one_line_of_settings(host, receiver):
    host.shell("docker compose up --detach --wait")
    api = follow_link(host.shell("docker compose logs"))
    assert api.url == URL
    assert '<script type="module"' in send("GET", URL).text
    assert send("GET", f"{URL}/manual/search.json").json()
    with pytest.raises(httpx.ConnectError):
        send("GET", f"http://{ADDRESS}:8080")
    add_channel(api)
    assert "TOCSIN_EGRESS_ALLOW" in host.shell(f"{EXEC} tocsin channels test ops", succeeds=False)
    assert not receiver.service.asked

    follow(host, "Change settings")
    host.shell(UP)
    host.shell(f"{EXEC} tocsin channels test ops")
    assert "Nothing needs attention" in host.shell(f"{EXEC} tocsin doctor")
    check_alert(host, receiver, "drill")


def test_the_container_has_no_privileges_and_all_that_it_needs(host):
    output = follow(host, "Start")
    follow_link(output)
    assert "Warning" not in output
    status = host.shell(f"{EXEC} cat /proc/1/status")
    assert "Name:\ttocsin\n" in status
    assert "Uid:\t10001\t10001\t" in status
    assert "CapBnd:\t0000000000000000\n" in status
    assert "Read-only file system" in host.shell(f"{EXEC} touch /opt/file", succeeds=False)
    host.shell(f"{EXEC} etcd --version")
    host.shell(f"{EXEC} curl --fail {URL}/healthz")
    host.shell(f"{EXEC} sh -c 'test -s /opt/tocsin/lib/*/*/tocsin/ui/static/licenses.md'")


@pytest.mark.parametrize(
    ("settings", "reachable"),
    [
        ("TOCSIN_PORT=9000", "http://127.0.0.1:9000"),
        ("TOCSIN_HOST=0.0.0.0", f"http://{ADDRESS}:8080"),
        (f"TOCSIN_HOST={ADDRESS}\nTOCSIN_PORT=9000", f"http://{ADDRESS}:9000"),
    ],
    ids=["port", "all-addresses", "one-address"],
)
def test_the_first_link_works_at_another_address(host, settings, reachable):
    host.append(".env", settings)
    api = start(host)
    assert "0.0.0.0" not in api.url
    Api(api.key, reachable).sign_in()
    has_warned = "public_url.unusable" in host.shell("docker compose logs")
    assert has_warned == ("0.0.0.0" in settings)
    findings = host.shell(f"{EXEC} tocsin doctor", succeeds=False)  # There is no channel.
    assert ("TOCSIN_PUBLIC_URL" in findings) == has_warned


def test_the_first_link_leads_to_the_public_url_in_a_network(host):
    follow(host, "Open it to a network")
    host.shell(UP)
    log = host.shell("docker compose logs")
    follow_link(log.replace("http://nas.example.com:9000/sign", f"http://{ADDRESS}:9000/sign"))


def test_a_proxy_on_the_host_is_trusted_only_with_the_settings_of_the_page(host):
    api = start(host)

    def sign_in():
        response = api.sign_in(**{"X-Forwarded-For": "198.51.100.7", "X-Forwarded-Proto": "https"})
        return "secure" in response.headers["set-cookie"].lower(), "198.51.100.7" in str(
            api("GET", "/audit")
        )

    assert sign_in() == (False, False)
    follow(host, "Put a TLS proxy in front")
    host.shell(UP)
    assert sign_in() == (True, True)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["reboot", "power-cut"])
def test_it_continues_after_a_restart_of_the_engine(host, api, receiver, how):
    host.engine.stop(how)
    host.engine.start(host.network)
    repeats = receiver.wait_for_ticks()
    assert repeats <= (1 if how == signal.SIGKILL else 0)
    check_alert(host, receiver, "drill")


def test_a_recreated_container_finishes_its_call_and_keeps_everything(host, receiver):
    host.append(".env", "TOCSIN_EGRESS_ALLOW=host.docker.internal")
    api = start(host)
    api.add_ticking_job(f"{RECEIVER}/tick")
    # Longer than the 10 seconds after which Docker kills by default.
    with answering(lambda _: threading.Event().wait(15) or Answer(200), host="0.0.0.0") as slow:
        api("PUT", "/jobs/slow", {"target": {"url": f"http://host.docker.internal:{slow.port}"}})
        api("POST", "/jobs/slow/trigger")
        wait_until(lambda: slow.asked, "the slow call")
        host.shell("docker compose down")
        host.shell(UP)
        assert receiver.wait_for_ticks() == 0
        [run] = api("GET", "/jobs/slow/executions")["items"]
        assert (run["state"], len(slow.asked)) == ("succeeded", 1)
    assert "sign-in#key" not in host.shell("docker compose logs")
    [recovered] = [
        word for word in follow(host, "Recover the admin key").split() if word.startswith("tcs_")
    ][-1:]
    Api(recovered)("GET", "/keys")


@pytest.fixture(scope="module")
def release(engine, tmp_path_factory):
    """The source of 0.6.0, whose image is built."""
    folder = tmp_path_factory.mktemp("release")
    archive = subprocess.check_output(["git", "archive", COMMITS["0042"]], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    with engine.downloading():
        stand_ins.add_python(engine, folder)
        engine.docker("build", "--tag", "example.com/tocsin:0.6.0", folder)
    return folder


def test_it_takes_over_the_volume_of_the_former_command(release, host, receiver):
    follow(host, "Change settings")
    container = host.shell(FORMER_COMMAND).strip()
    wait_until_ready()
    api = follow_link(host.shell(f"docker logs {container}"))
    add_channel(api)
    api.add_ticking_job(f"{RECEIVER}/tick")
    receiver.wait_for_ticks()

    follow(host, "Move from `docker run`")
    assert "0.6.0" not in host.shell(f"{EXEC} tocsin --version")
    assert receiver.wait_for_ticks() == 0
    api.sign_in()
    check_alert(host, receiver, "drill")


def test_an_updated_checkout_upgrades_the_same_volume(release, source, host, receiver):
    shutil.rmtree(host.clone)
    shutil.copytree(release, host.clone)
    shutil.copy(source / "compose.yaml", host.clone)
    follow(host, "Change settings")
    # The image of 0.6.0 has no folder of its user for backups.
    host.append(".env", "TOCSIN_BACKUP_DIR=/data/backups")
    api = start(host)
    assert "0.6.0" in host.shell(f"{EXEC} tocsin --version")
    add_channel(api)
    api.add_ticking_job(f"{RECEIVER}/tick")
    receiver.wait_for_ticks()

    settings = (host.clone / ".env").read_text().replace("TOCSIN_BACKUP_DIR=/data/backups", "")
    shutil.rmtree(host.clone)
    shutil.copytree(source, host.clone)
    host.append(".env", settings)
    follow(host, "Upgrade")
    assert "0.6.0" not in host.shell(f"{EXEC} tocsin --version")
    assert receiver.wait_for_ticks() == 0
    check_alert(host, receiver, "drill")
    follow(host, "Back up")


@pytest.mark.parametrize("heading", ["Restore", "Restore to a new volume or host"])
def test_a_backup_and_the_master_key_restore_the_installation(host, api, receiver, heading):
    wait_until(lambda: "tocsin-2" in host.shell(f"{EXEC} ls /backups"), "a daily backup", poll=2)
    # The second backup must replace the first, in the volume and in the copy.
    api("PUT", "/jobs/earlier", {"target": {"url": RECEIVER}})
    follow(host, "Back up")
    host.shell(f"{EXEC} tocsin jobs delete earlier --yes")
    follow(host, "Back up")
    assert list(host.clone.glob("backups/tocsin-*.db"))
    api("PUT", "/jobs/later", {"target": {"url": RECEIVER}})
    if heading != "Restore":
        host.shell("docker compose down --volumes")

    restored = follow_link(follow(host, heading))
    assert [job["name"] for job in restored("GET", "/jobs")["items"]] == ["tick"]
    if heading != "Restore":
        assert "tocsin-new" in host.shell("docker volume ls")
        host.shell(f"{EXEC} tocsin keys recover | docker compose exec -T tocsin tocsin login")
    before = receiver.ticks()
    assert "tick" in host.shell(f"{EXEC} tocsin database release --yes")
    # The job is protected: it repeats nothing of the lost time, which is listed for a check.
    wait_until(lambda: receiver.ticks()[-1] > before[-1], "the job continues")
    assert receiver.ticks()[: len(before)] == sorted(set(before))
    assert "restored from a backup" in host.shell(f"{EXEC} tocsin undone || true")
    check_alert(host, receiver, "drill")


def test_the_file_works_alone_with_the_name_of_an_image(host, receiver):
    """As Portainer runs it: under the stack's name, with its variables in ``stack.env``."""
    text = (host.clone / "compose.yaml").read_text()
    shutil.rmtree(host.clone)
    host.clone.mkdir()
    host.append("stack.yml", text.replace("    build: .\n", "    image: example.com/tocsin:new\n"))
    host.append("stack.env", "TOCSIN_PORT=9000\nTOCSIN_EGRESS_ALLOW=host.docker.internal")
    compose = "docker compose --project-name mine --file stack.yml --env-file stack.env"
    host.shell(f"{compose} up --build --detach --wait")
    follow_link(host.shell(f"{compose} logs")).add_ticking_job(f"{RECEIVER}/tick")
    receiver.wait_for_ticks()
    assert host.shell("docker volume ls --quiet").split() == ["mine_backups", "mine_data"]


def test_options_leave_the_image_reachable(host):
    container = host.shell(
        "docker run --detach --publish 127.0.0.1:8080:8080 example.com/tocsin:new serve --demo"
    )
    wait_until_ready()
    assert follow_link(host.shell(f"docker logs {container}"))("GET", "/jobs")["items"]


def test_a_docker_secret_is_the_first_key_and_apprise_needs_only_its_switch(host, receiver):
    host.append("first-key", KEY)
    host.append(
        "compose.override.yaml",
        "{services: {tocsin: {secrets: [first-key]}}, secrets: {first-key: {file: first-key}}}",
    )
    host.append(".env", "TOCSIN_BOOTSTRAP_KEY_FILE=/run/secrets/first-key\nTZ=Asia/Tokyo")
    host.shell(UP)
    log = host.shell("docker compose logs")
    assert "TZ=Asia/Tokyo changes no schedule" in log
    assert KEY not in log
    channel = {"kind": "apprise", "settings": {"url": "json://host.docker.internal:3000"}}
    with pytest.raises(AssertionError, match="TOCSIN_APPRISE"):
        Api(KEY)("PUT", "/channels/ops", channel)

    host.append(".env", "TOCSIN_APPRISE=true")
    host.shell(UP)
    Api(KEY)("PUT", "/channels/ops", channel)
    host.shell(f"{EXEC} tocsin channels test ops")
    assert receiver.service.asked

    host.append(".env", "TOCSIN_BOOTSTRAP_KEY_FILE=/run/secrets/missing")
    host.shell(UP, succeeds=False)
    assert "/run/secrets/missing" in host.shell("docker compose logs")
