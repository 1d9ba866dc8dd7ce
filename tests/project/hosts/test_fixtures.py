"""The hosts behave as the other tests assume."""

UNIT = """
[Service]
Type=oneshot
ExecStart=sh -c 'echo boot >> /var/boots'
[Install]
WantedBy=multi-user.target
"""


def test_reboot_keeps_files_and_starts_enabled_units(boot):
    host, other = boot("db-1"), boot("web-1")
    host.write("/etc/systemd/system/count.service", UNIT)
    host.run("systemctl enable --now count")
    host.reboot()
    assert host.read("/var/boots") == "boot\nboot\n"
    assert host.run("hostname; systemctl is-active cron").stdout == "db-1\nactive\n"
    assert not other.exists("/var/boots")


def test_host_reaches_the_server_once_it_trusts_the_authority(host, server, authority):
    host.add_user("alice")
    fetch = f"sudo curl -fsS {server.url}/readyz"
    assert "certificate" in host.run(fetch, user="alice", check=False).stdout
    host.trust(authority.certificate)
    host.run(fetch, user="alice")
    server.cli("tocsin monitors create backup --every 1d")
    assert server.get("/monitors/backup")["name"] == "backup"
