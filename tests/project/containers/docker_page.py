"""The steps of the manual's page on Docker, for the tests that follow it."""

from tests.project.containers.docker_host import follow_link
from tests.project.manual.pages import blocks, section, shell_commands

PAGE = "docs/operations/docker.md"
UP = "docker compose up --detach --wait"
EXEC = "docker compose exec tocsin"
RECEIVER = "http://host.docker.internal:3000"


def follow(host, heading):
    """Put the settings of a section into ``.env``, and run its commands."""
    text = section(PAGE, heading)
    for language, lines in blocks(text):
        if language == "ini":
            host.append(".env", lines)
    return "".join(map(host.shell, shell_commands(text)))


def start(host):
    host.shell(UP)
    return follow_link(host.shell("docker compose logs"))


def add_channel(api):
    """Its URL is encrypted, so it works only as long as the master key is there."""
    channel = {"kind": "webhook", "settings": {"url": f"{RECEIVER}/alert"}, "default": True}
    api("PUT", "/channels/ops", channel)
