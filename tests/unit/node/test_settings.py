"""Settings: where they come from, what is refused, and how they are shown."""

import re
from pathlib import Path

import pytest
from pydantic import ValidationError

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.host.catalogue import (
    SettingKind,
    format_binary_size,
    format_size,
    format_value,
    group_settings,
    hide_password,
    settings_catalogue,
)
from tocsin.cli.host.settings import (
    effective_settings,
    get_setting_source,
    unknown_variable_warnings,
)
from tocsin.node.settings import Settings


@pytest.fixture(autouse=True)
def _no_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for setting in settings_catalogue():
        monkeypatch.delenv(setting.variable, raising=False)


def problems(**given: str) -> list[str]:
    with pytest.raises(CommandFailed) as caught:
        effective_settings(given)
    assert caught.value.exit_code is ExitCode.USAGE
    return list(caught.value.details)


def test_an_option_wins_over_its_variable_and_that_over_the_default(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert effective_settings({}).port == 8080
    monkeypatch.setenv("TOCSIN_PORT", "9000")
    assert effective_settings({}).port == 9000
    assert effective_settings({"port": "9001"}).port == 9001


@pytest.mark.parametrize(
    ("text", "ms"), [("60s", 60_000), ("1h30m", 5_400_000), ("P1D", 86_400_000), ("90", 90_000)]
)
def test_durations_are_parsed_with_units(
    text: str, ms: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TOCSIN_RETENTION", text)
    assert Settings().retention == ms


def test_a_retention_that_may_be_minutes_or_months_is_refused(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reason = "'6M' may mean minutes or months: write 6m for minutes"
    (message,) = problems(retention="6M")
    assert message.startswith(f"--retention: {reason}")
    monkeypatch.setenv("TOCSIN_RETENTION", "6M")
    (message,) = problems()
    assert message.startswith(f"TOCSIN_RETENTION: {reason}")


@pytest.mark.parametrize(
    ("text", "size"),
    [
        ("16MiB", 16_777_216),
        ("2 GiB", 2_147_483_648),
        ("8192kib", 8_388_608),
        ("5000000", 5_000_000),
    ],
)
def test_sizes_accept_binary_units(text, size):
    settings = effective_settings({"etcd_quota": text, "max_batch_body": text})
    assert (settings.etcd_quota, settings.max_batch_body) == (size, size)


@pytest.mark.parametrize("text", ["3MiB", "9GiB", "16MB", "1.5GiB", "MiB"])
def test_an_invalid_size_is_rejected_with_units_and_range(text):
    assert problems(etcd_quota=text) == [
        f"--etcd-quota '{text}': must be a whole number of bytes, KiB, MiB or GiB, 4 MiB to 8 GiB"
    ]


def test_settings_are_immutable() -> None:
    with pytest.raises(ValidationError):
        Settings().port = 1  # type: ignore[misc]


def test_the_secret_is_in_no_representation() -> None:
    assert "geheimnis" not in repr(Settings(bootstrap_key="geheimnis"))


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"port": "99999"}, "--port '99999': must be a whole number, 0 to 65535"),
        ({"lease_ttl": "100ms"}, "--lease-ttl '100ms': must be a duration, 500ms to 5m"),
        (
            {"log_level": "loud"},
            "--log-level 'loud': must be one of debug, info, warning, error",
        ),
        ({"demo": "perhaps"}, "--demo 'perhaps': must be true or false"),
        ({"node_name": ""}, "--node-name '': must be text of 1 to 100 characters"),
        (
            {"redis": "http://x"},
            "--redis 'http://x' is not a URL such as redis://HOST:6379/0 or rediss://HOST:6379/0",
        ),
        (
            {"redis": "redis://:geheim@x:abc"},
            "--redis 'redis://:********@x:abc' is not a URL such as redis://HOST:6379/0 or "
            "rediss://HOST:6379/0",
        ),
        ({"rate_limit": "1/eon"}, "--rate-limit '1/eon' is not a rate such as 100/minute, or off"),
        (
            {"max_body": "x"},
            "--max-body 'x': must be a whole number of bytes, KiB, MiB or GiB, at least 1 KiB",
        ),
    ],
)
def test_a_refused_setting_is_named_with_what_would_be_accepted(
    given: dict[str, str], expected: str
) -> None:
    assert problems(**given) == [expected]


def test_a_malformed_duration_says_what_durations_look_like() -> None:
    [problem] = problems(lease_ttl="1x")
    assert problem.startswith("--lease-ttl: '1x' is invalid: expected a duration such as 30s")


def test_every_refused_setting_is_named_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TOCSIN_MAX_HELD", "0")
    assert [one.split()[0] for one in problems(port="x", excerpt="y")] == [
        "--port",
        "TOCSIN_MAX_HELD",
        "--excerpt",
    ]


def test_settings_that_contradict_each_other_are_named_as_options() -> None:
    [problem] = problems(lease_ttl="1s", heartbeat_interval="900ms")
    assert problem.startswith("--heartbeat-interval must be at most half of --lease-ttl")
    [problem] = problems(tls_cert="x.pem")
    assert problem == "--tls-cert and --tls-key go together; give both or none"
    [problem] = problems(max_in_flight="30000")
    assert problem == "--max-in-flight must not exceed --max-held"


def test_a_refused_secret_is_not_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "pw" not in hide_password("postgresql://user:pw@host/db?password=pw&x=1")
    assert hide_password("sqlite:////var/x.db") == "sqlite:////var/x.db"
    secrets = [setting for setting in settings_catalogue() if setting.secret]
    assert {"proxy", "secret_key", "bootstrap_key"} <= {secret.name for secret in secrets}
    assert {format_value(secret, "geheim") for secret in secrets} == {"********"}


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (
            {"proxy": "http://ops:geheim@proxy"},
            "--proxy ******** has no port from 1 to 65535; "
            "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT",
        ),
        (
            {"no_proxy": "10.0.0.1/8"},
            "--no-proxy: '10.0.0.1/8' is not a network such as 10.0.0.0/8 or fd00::/8 "
            "(no bits may be set behind the prefix)",
        ),
    ],
)
def test_a_refused_proxy_says_what_would_be_accepted_and_no_password(
    given: dict[str, str], expected: str
) -> None:
    assert problems(**given) == [expected]


def test_a_proxy_is_shown_without_its_password() -> None:
    assert "geheim" not in repr(Settings(proxy="http://ops:geheim@proxy:3128"))


def test_an_empty_variable_counts_as_unset(monkeypatch: pytest.MonkeyPatch) -> None:
    defaults = effective_settings({})
    for setting in settings_catalogue():
        monkeypatch.setenv(setting.variable, "")
    monkeypatch.setenv("TOCSIN_COMPOSE_PROJECT", "")
    settings = effective_settings({})
    # The one that says something when it is empty: nothing is called without the proxy.
    assert settings.no_proxy == ""
    assert settings == defaults.model_copy(update={"no_proxy": ""})
    assert settings.model_fields_set == {"no_proxy"}
    named = {
        setting.name for setting in settings_catalogue() if get_setting_source(setting) != "default"
    }
    assert named == {"no_proxy"}
    assert unknown_variable_warnings() == []


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (
            {"bootstrap_key": "short"},
            "--bootstrap-key ********: must be text of 8 to 200 characters",
        ),
        (
            {"bootstrap_key": "change-me"},
            "--bootstrap-key ******** is what the examples have; "
            "this prints one to set: echo tcs_$(openssl rand -hex 32)",
        ),
        (
            {"auth": "off", "host": "0.0.0.0"},
            "auth=off is only possible where host is a loopback address (127.0.0.1, ::1 or "
            "localhost), and '0.0.0.0' is none: others could do everything",
        ),
        (
            {"trusted_proxies": "10.0.0.0/8, everybody"},
            "--trusted-proxies '10.0.0.0/8, everybody' 'everybody' is neither an address nor a "
            "network such as 10.0.0.0/8",
        ),
        (
            {"cors_origins": "*"},
            "--cors-origins: '*' is not an origin such as https://tools.example.com",
        ),
    ],
)
def test_insecure_settings_are_rejected(given: dict[str, str], expected: str) -> None:
    assert problems(**given) == [expected]


@pytest.mark.parametrize("host", ["127.0.0.1", "127.1.2.3", "::1", "localhost"])
def test_keys_can_be_off_on_loopback_addresses(host: str) -> None:
    assert Settings(auth="off", host=host).auth == "off"
    assert Settings(bootstrap_key="").bootstrap_key is None


def test_a_misspelt_variable_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TOCSIN_SERVER", "http://x")
    monkeypatch.setenv("TOCSIN_TEST_SCALE", "1")
    monkeypatch.setenv("TOCSIN_PROT", "1")
    assert unknown_variable_warnings() == [
        "the environment variable TOCSIN_PROT is not known and ignored; did you mean TOCSIN_PORT?"
    ]


def test_the_catalogue_lists_every_setting_under_its_heading() -> None:
    node = Path(__file__).parents[3] / "src/tocsin/node"
    files = ("settings.py", "sso_settings.py", "external_secret_settings.py", "runner_settings.py")
    text = "".join((node / file).read_text() for file in files)
    in_order = sorted(Settings.model_fields, key=lambda name: text.index(f"\n    {name}: "))
    headings = re.findall(r"# --- (.+)", text)
    groups = list(group_settings(settings_catalogue()))
    assert [group for group, _ in groups] == headings
    assert [setting.name for setting in settings_catalogue()] == in_order
    assert {setting.name: setting.group for setting in settings_catalogue()}["port"] == "Server"


def test_every_setting_is_described_by_a_sentence() -> None:
    for setting in settings_catalogue():
        assert setting.description.endswith("."), setting.name
        assert setting.variable == f"TOCSIN_{setting.name.upper()}"


@pytest.mark.slow
def test_defaults_are_shown_in_readable_units() -> None:
    shown = {setting.name: setting.formatted_default for setting in settings_catalogue()}
    assert shown["retention"] == "30d"
    assert shown["max_response"] == "1048576 (1 MiB)"
    assert shown["demo"] == "false"
    assert shown["log_file"] == ""
    for setting in settings_catalogue():
        if setting.default:  # what is shown can be typed
            value = setting.default
            assert getattr(Settings(**{setting.name: value}), setting.name) == getattr(
                Settings(), setting.name
            )


def test_the_kind_of_each_setting_is_known() -> None:
    kinds = {setting.name: setting.kind for setting in settings_catalogue()}
    assert kinds["lease_ttl"] is SettingKind.DURATION
    assert kinds["excerpt"] is SettingKind.BYTES
    assert kinds["log_file_bytes"] is SettingKind.BYTES
    assert kinds["log_file"] is SettingKind.TEXT
    assert kinds["default_misfire"] is SettingKind.CHOICE
    assert kinds["default_retry_factor"] is SettingKind.NUMBER


def test_the_source_of_each_value_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    port = next(setting for setting in settings_catalogue() if setting.name == "port")
    assert get_setting_source(port) == "default"
    monkeypatch.setenv("TOCSIN_PORT", "1")
    assert get_setting_source(port) == "TOCSIN_PORT"


def test_sizes_are_formatted_in_binary_units() -> None:
    assert [format_binary_size(size) for size in (0, 1_000, 1_024, 3 << 20, 1 << 30)] == [
        "0",
        "1000",
        "1 KiB",
        "3 MiB",
        "1 GiB",
    ]
    assert format_size(1_000) == "1000"
