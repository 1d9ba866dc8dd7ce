"""Every setting of a Tocsin process, with its default, unit and environment variable.

Each field is read from ``TOCSIN_<NAME>`` and can be overridden by the command line. Only ``node``
and ``cli`` read this module; other packages receive the values they need.
``docs/operations/configuration.md`` is generated from here.
"""

import platform
from functools import partial
from typing import Annotated, Any, Literal, Self

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    ValidationInfo,
    field_validator,
    model_validator,
)
from pydantic.fields import FieldInfo
from pydantic_settings import (
    BaseSettings,
    EnvSettingsSource,
    PydanticBaseSettingsSource,
    SettingsConfigDict,
)

from tocsin.cluster.discovery import PeerDiscovery
from tocsin.domain.calls.egress import EgressRules
from tocsin.domain.calls.private_addresses import is_loopback_host
from tocsin.domain.calls.proxy import ProxyRules
from tocsin.domain.compat import NAMES as DIALECTS
from tocsin.domain.credentials.model import IdentityGrants
from tocsin.node import setting_checks as checks
from tocsin.node.external_secret_settings import ExternalSecretSettings
from tocsin.node.memory import percent_of_memory
from tocsin.node.runner_settings import RunnerSettings
from tocsin.node.setting_checks import parsed_by
from tocsin.node.setting_types import COMMAS, Bytes, Duration
from tocsin.node.sqs_settings import check_inputs
from tocsin.node.sso_settings import SsoSettings

_GENERATE_COMMANDS = {
    "bootstrap_key": "echo tcs_$(openssl rand -hex 32)",
    "secret_key": "openssl rand -base64 32",
}
"""Commands suggested when a secret still has its example value."""

MAY_BE_EMPTY = frozenset({"no_proxy"})
"""Settings for which an empty variable differs from an unset one."""


class _NonEmptyEnvSource(EnvSettingsSource):
    """Treats empty variables, such as Compose's ``${X:-}``, as unset."""

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        value, key, is_complex = super().get_field_value(field, field_name)
        return value if value or field_name in MAY_BE_EMPTY else None, key, is_complex


class Settings(BaseSettings, SsoSettings, ExternalSecretSettings, RunnerSettings):
    """The settings of one process."""

    model_config = SettingsConfigDict(
        env_prefix="TOCSIN_", frozen=True, extra="ignore", validate_default=False
    )

    @classmethod
    def settings_customise_sources(
        cls,
        settings_cls: type[BaseSettings],
        init_settings: PydanticBaseSettingsSource,
        env_settings: PydanticBaseSettingsSource,  # noqa: ARG003  # named by pydantic
        dotenv_settings: PydanticBaseSettingsSource,  # noqa: ARG003
        file_secret_settings: PydanticBaseSettingsSource,  # noqa: ARG003
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        """Read settings from constructor arguments first, then from environment variables."""
        return init_settings, _NonEmptyEnvSource(settings_cls)

    # --- Server
    host: str = Field("127.0.0.1", description="Address that the API listens on.")
    port: int = Field(8080, ge=0, le=65535, description="Port of the API; 0 picks a free one.")
    tls_cert: str | None = Field(
        None,
        description="PEM certificate chain. The API then serves HTTPS only. Reloaded when the "
        "file changes.",
    )
    tls_key: str | None = Field(None, description="PEM private key of the certificate.")
    database: str = Field(
        "sqlite:///tocsin.db",
        description="Database URL: `sqlite:///FILE` (four slashes for an absolute path), or "
        "`postgresql://USER:PASSWORD@HOST:5432/NAME` with any libpq parameter.",
    )
    database_wait: Duration = Field(
        30_000,
        ge=0,
        le=3_600_000,
        description="How long to wait for PostgreSQL at startup.",
    )
    redis: Annotated[str | None, AfterValidator(checks.validate_redis_url)] = Field(
        None,
        description="Redis for shared rate limits and events: `redis://:PASSWORD@HOST:6379/0`, "
        "`rediss://…` for TLS, or `redis+sentinel://HOST1,HOST2/SERVICE`. If it is unset or "
        "unreachable, limits are per node and events go through the database.",
    )
    notify: bool = Field(
        True,
        description="Notify other nodes of changes, through PostgreSQL or between local "
        "processes. If off, nodes rely on polling.",
    )
    database_prepare: bool = Field(
        True,
        description="Use prepared statements on PostgreSQL. Turn off behind PgBouncer before 1.22.",
    )
    node_name: str = Field(
        default_factory=lambda: platform.node() or "node",
        min_length=1,
        max_length=100,
        description="Node name in attempts, logs and metrics. Must be unique in a replicated "
        "cluster. Defaults to the host name.",
    )
    processes: int = Field(
        1,
        ge=1,
        le=64,
        description="Processes that share the address, named `<node_name>-1` and so on. Use at "
        "most one per CPU core.",
    )
    auth: Literal["on", "off"] = Field(
        "on",
        description="`off` disables authentication, for experiments. It needs a loopback `host`.",
    )
    passwords: Literal["auto", "on", "off"] = Field(
        "auto",
        description="Whether people can sign in with a password. `auto` is on unless "
        "`oidc_issuer` is set.",
    )
    session_lifetime: Duration = Field(
        7 * 86_400_000,
        ge=60_000,
        le=365 * 86_400_000,
        description="How long a browser stays signed in.",
    )
    bootstrap_key: str | None = Field(
        None,
        repr=False,
        min_length=8,
        max_length=200,
        pattern=r"^[\x21-\x7e]*$",
        description="First admin key of a new database, instead of a random one. Visible ASCII "
        "characters, of which at least 32 should be random.",
    )
    watcher_key: str | None = Field(
        None,
        repr=False,
        min_length=32,
        max_length=200,
        pattern=r"^[\x21-\x7e]*$",
        description="Random text that becomes the key `watcher`, which can only report in the "
        "default namespace. The Helm chart sets it.",
    )
    trusted_proxies: Annotated[str, AfterValidator(checks.validate_networks), COMMAS] = Field(
        "",
        description="Comma-separated proxy addresses and networks whose `X-Forwarded-For` and "
        "`X-Forwarded-Proto` are trusted.",
    )
    public_url: Annotated[str, AfterValidator(checks.validate_public_url)] = Field(
        "",
        description="External URL for alert links, ping URLs and report URLs. Without it, a node "
        "that listens on all interfaces links to its host name.",
    )
    cors_origins: Annotated[str, AfterValidator(checks.validate_origins), COMMAS] = Field(
        "",
        description="Comma-separated origins (`https://tools.example.com`) that may call the API "
        "with a key.",
    )
    public_metrics: bool = Field(
        False, description="Serve `/metrics` without a key. It has no job names."
    )
    metrics_port: int | None = Field(
        None,
        ge=1,
        le=65535,
        description="Also serve `/metrics`, and nothing else, on this port, without a key or TLS.",
    )
    metrics_host: str | None = Field(
        None, description="Address of the metrics port. Defaults to `host`."
    )
    demo: bool = Field(False, description="Add demonstration jobs to an empty database.")

    # --- Replication
    cluster: Annotated[str, parsed_by(PeerDiscovery.parse), COMMAS] = Field(
        "",
        description="All nodes of a replicated cluster: `n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3`, "
        "`dns:NAME`, `srv:NAME`, `kubernetes:SELECTOR` or `serf:HOST:PORT`. Each node uses three "
        "ports, starting at 7380 or at the one in `HOST:PORT`.",
    )
    cluster_address: Annotated[str, AfterValidator(checks.normalize_peer_address)] = Field(
        "",
        description="Stable address of this node for its peers: `HOST` or `HOST:PORT`. Defaults "
        "to its address in `cluster`.",
    )
    cluster_size: int = Field(
        3, ge=1, le=9, description="Nodes that must be found before a new cluster starts."
    )
    cluster_tls: str | None = Field(
        None, description="Directory from `tocsin cluster certs`. Enables TLS between nodes."
    )
    leader_timeout: Duration = Field(
        2_000,
        ge=500,
        le=60_000,
        description="How long the leader may be silent before failover. Must be the same on every "
        "node.",
    )
    copy_check_interval: Duration = Field(
        600_000,
        ge=1_000,
        le=604_800_000,
        description="How often copies compare row hashes; less often if that would take over 1 % "
        "of the time.",
    )
    etcd: Annotated[str, AfterValidator(checks.validate_etcd_urls), COMMAS] = Field(
        "",
        description="Comma-separated URLs of an external etcd, whose history Tocsin then compacts.",
    )
    etcd_prefix: str = Field("tocsin", min_length=1, description="Key prefix in etcd.")
    etcd_user: str = Field("", description="User name for the external etcd.")
    etcd_password: str | None = Field(None, repr=False, description="Password of the etcd user.")
    etcd_ca: str | None = Field(None, description="PEM file with the external etcd's CA.")
    etcd_cert: str | None = Field(None, description="Client certificate file for etcd.")
    etcd_key: str | None = Field(None, description="Client key file for etcd.")
    etcd_quota: Bytes = Field(
        2_147_483_648,
        ge=4_194_304,
        le=8_589_934_592,
        description="Maximum log size in etcd. Above half of it, entries are not kept for lagging "
        "copies.",
    )

    # --- Running jobs
    claim_horizon: Duration = Field(
        1_000,
        ge=0,
        le=60_000,
        description="How long before their scheduled time a node claims runs.",
    )
    poll_interval: Duration = Field(
        500,
        ge=10,
        le=30_000,
        description="Maximum time between polls for due work. At most half of the claim horizon, "
        "unless that is zero.",
    )
    max_held: int = Field(
        20_000,
        ge=1,
        le=1_000_000,
        description="Maximum runs that a node claims at a time.",
    )
    max_in_flight: int = Field(
        1_000,
        ge=1,
        le=100_000,
        description="Maximum concurrent calls; fewer if the open file limit is low.",
    )
    max_in_flight_per_lane: int = Field(
        250,
        ge=1,
        le=100_000,
        description="Maximum concurrent calls to one origin.",
    )
    max_in_flight_per_job: int = Field(
        100,
        ge=1,
        le=100_000,
        description="Maximum concurrent calls per job.",
    )
    lease_ttl: Duration = Field(
        5_000, ge=500, le=300_000, description="How long a node's lease lasts without a renewal."
    )
    heartbeat_interval: Duration = Field(
        1_000,
        ge=100,
        le=60_000,
        description="Lease renewal interval; at most half of `lease_ttl`.",
    )
    adopt_interval: Duration = Field(
        10_000,
        ge=1_000,
        le=600_000,
        description="How often a node rereads its runs, in case it missed a change.",
    )
    shutdown_grace: Duration = Field(
        30_000,
        ge=0,
        le=3_600_000,
        description="How long shutdown waits for running calls.",
    )

    # --- Calls
    max_response: Bytes = Field(
        1_048_576,
        ge=0,
        le=1_073_741_824,
        description="A larger response is judged by its status code alone. Up to eight times "
        "this size is then read and discarded.",
    )
    excerpt: Bytes = Field(
        4_096,
        ge=0,
        le=65_536,
        description="Bytes stored of each response. After ten failed attempts, those between a "
        "run's first and its last nine keep 200 characters.",
    )
    connect_timeout: Duration = Field(
        10_000,
        ge=10,
        le=300_000,
        description="Connection timeout, within the attempt's timeout.",
    )
    connect_ahead: Duration = Field(
        10_000,
        ge=0,
        le=60_000,
        description="How long before a run its HTTPS connection may be opened; `0s` turns this "
        "off.",
    )
    idle_connection: Duration = Field(
        4_000,
        ge=0,
        le=3_600_000,
        description="How long an idle connection stays open. Many servers close theirs after 5 s, "
        "which can force a retry.",
    )
    egress_allow: Annotated[str, parsed_by(lambda x: EgressRules.parse(allow=x)), COMMAS] = Field(
        "",
        description="Comma-separated non-public networks, addresses and hosts that calls may "
        "reach (`10.0.0.0/8`, `[fd00::1]:8080`, `*.internal`).",
    )
    egress_deny: Annotated[str, parsed_by(lambda x: EgressRules.parse(deny=x)), COMMAS] = Field(
        "",
        description="Comma-separated destinations that calls may never reach; `*` is everything "
        "outside `egress_allow`.",
    )
    egress_ports: Annotated[str, parsed_by(lambda x: EgressRules.parse(ports=x)), COMMAS] = Field(
        "",
        description="Comma-separated ports and ranges (`443`, `8000-8999`) that calls may reach; "
        "by default every port.",
    )

    proxy: Annotated[str | None, parsed_by(lambda url: ProxyRules.parse(url, ""))] = Field(
        None,
        repr=False,
        description="HTTP proxy for calls, used with CONNECT: `http://HOST:PORT` or "
        "`http://USER:PASSWORD@HOST:PORT`.",
    )
    no_proxy: Annotated[str, parsed_by(partial(ProxyRules.parse, None)), COMMAS] = Field(
        "localhost,127.0.0.0/8,::1",
        description="Comma-separated hosts (with subdomains), addresses and networks that bypass "
        "the proxy, each with an optional port; `*` is all.",
    )
    node_identity: Annotated[str, parsed_by(IdentityGrants), COMMAS] = Field(
        "",
        description="Comma-separated namespaces that may use the node's cloud identity, such as "
        "`aws:billing` or `google:*`. By default none may.",
    )

    # --- Secrets
    secret_key: Annotated[str | None, COMMAS] = Field(
        None,
        repr=False,
        description="Master key for secrets, the same on every node: 32 bytes in base64 or "
        "hexadecimal. In a comma-separated list, the first encrypts and all decrypt. On SQLite it "
        "defaults to a file next to the database.",
    )
    secret_key_file: str | None = Field(None, description="File with master keys, one per line.")

    # --- Job defaults
    default_timeout: Duration = Field(
        30_000, ge=1, le=86_400_000, description="Default `target.timeout`."
    )
    default_max_attempts: int = Field(3, ge=1, le=100, description="Default `retry.max_attempts`.")
    default_retry_initial: Duration = Field(
        1_000, ge=0, le=86_400_000, description="Default `retry.initial`."
    )
    default_retry_factor: float = Field(2.0, ge=1, le=100, description="Default `retry.factor`.")
    default_retry_max: Duration = Field(
        300_000, ge=0, le=604_800_000, description="Default `retry.max`."
    )
    default_retry_jitter: float = Field(0.1, ge=0, le=1, description="Default `retry.jitter`.")
    default_misfire: Literal["latest", "all", "skip"] = Field(
        "latest", description="Default `misfire.policy`."
    )

    # --- Limits
    max_jobs: int = Field(1_000_000, ge=0, description="Maximum jobs, excluding deleted ones.")
    min_interval: Duration = Field(
        1_000,
        ge=1_000,
        le=86_400_000,
        description="Minimum time between a job's runs, checked on saving. Existing jobs keep "
        "their schedules.",
    )
    max_monitors: int = Field(100_000, ge=0, description="Maximum monitors.")
    max_definition_bytes: Annotated[Bytes, BeforeValidator(percent_of_memory)] = Field(
        4_294_967_296,
        ge=0,
        description="Maximum total size of job definitions, as JSON, or a share of the machine's "
        "or container's memory, such as `25%`.",
    )
    memory_limit: Bytes | None = Field(
        None,
        ge=134_217_728,
        description="Memory of the node with all its processes, which heavy requests may not "
        "exceed. By default the machine's or container's.",
    )
    heavy_request_timeout: Duration = Field(
        300_000,
        ge=1_000,
        description="Time limit of a plan, rehearsal, calendar import or export.",
    )
    max_body: Bytes = Field(1_048_576, ge=1_024, description="Maximum request body size.")
    max_batch_body: Bytes = Field(67_108_864, ge=1_024, description="Maximum batch body size.")
    max_connections: int = Field(
        2_000,
        ge=2,
        le=50_000,
        description="Maximum API connections per process, and at most half of the open file "
        "limit. One address, unless it is a trusted proxy, gets half.",
    )
    max_batch: int = Field(10_000, ge=1, le=100_000, description="Maximum jobs per batch.")

    rate_limit: Annotated[str, AfterValidator(checks.validate_rate)] = Field(
        "100/minute",
        description="API write limit per key, or per address without a key, such as `100/minute` "
        "or `off`. The read limit is 20 times higher.",
    )

    # --- Clients of other schedulers
    compat: Annotated[str, AfterValidator(checks.validate_dialects), COMMAS] = Field(
        "",
        description="Comma-separated APIs to serve at `/compat/NAME`: "
        f"{', '.join(f'`{name}`' for name in DIALECTS)}. By default none.",
    )
    compat_key: str | None = Field(
        None,
        repr=False,
        description="API key for these clients' requests. Anyone who can reach the server gets "
        "its permissions. If unset, each request needs a key.",
    )
    compat_every: Duration = Field(
        86_400_000,
        ge=1_000,
        le=315_619_200_000,
        description="Interval of recurring `task-scheduler` tasks without `?every=`.",
    )
    compat_timezone: Annotated[str, AfterValidator(checks.validate_timezone)] = Field(
        "UTC", description="Time zone of `task-scheduler` times that have no offset."
    )
    compat_strict: bool = Field(
        default=False,
        description="Follow the original schedulers more closely.",
    )

    # --- Alerts
    alert_timezone: Annotated[str, AfterValidator(checks.validate_timezone)] = Field(
        "UTC",
        description="Time zone of alerts whose subjects have UTC, no zone or different zones.",
    )
    sqs_inputs: Annotated[str, AfterValidator(check_inputs), COMMAS] = Field(
        "",
        description="SQS queues to read monitor reports from, as comma-separated "
        "`[NAMESPACE/]CREDENTIAL=QUEUE_URL`.",
    )
    watchdog_url: Annotated[str, AfterValidator(checks.validate_http_url)] = Field(
        "",
        description="URL of another monitoring service, called every minute while this node runs "
        "jobs.",
    )
    outage_alert_after: Duration = Field(
        60_000,
        ge=0,
        le=86_400_000,
        description="A node that cannot use its database for this long notifies the default "
        "channels. `0s` disables it.",
    )
    public_status: Annotated[str, COMMAS] = Field(
        "",
        description="Comma-separated namespaces with a public status page and badges, which show "
        "monitor names and health.",
    )
    apprise: bool = Field(
        False,
        description="Allow Apprise channels. Egress rules do not apply to them.",
    )

    # --- History
    retention: Duration = Field(
        30 * 86_400_000,
        ge=60_000,
        description="How long finished executions are kept, unless their job sets `retention`.",
    )
    success_retention: Duration | None = Field(
        None,
        ge=86_400_000,
        description="A shorter retention for successful executions. Repairs of periods and each "
        "job's 50 newest executions are exempt.",
    )
    finished_job_retention: Duration | None = Field(
        None,
        ge=3_600_000,
        description="How long completed and cancelled one-off jobs are kept. If unset, they stay, "
        "and count towards `max_jobs`.",
    )
    monitor_retention: Duration = Field(
        30 * 86_400_000,
        ge=86_400_000,
        description="How long monitor reports and closed incidents are kept.",
    )
    audit_retention: Duration = Field(
        400 * 86_400_000,
        ge=86_400_000,
        description="How long audit entries are kept. They are deleted by the day, which is "
        "audited.",
    )
    retention_interval: Duration = Field(
        60_000, ge=1_000, le=86_400_000, description="How often expired history is deleted."
    )
    events_kept: int = Field(
        10_000,
        ge=10,
        le=1_000_000,
        description="How many events are kept for clients that reconnect to `/api/v1/events`.",
    )
    degraded_ratio: float = Field(
        0.1,
        ge=0,
        le=1,
        description="`/healthz` reports `degraded` when more than this fraction of the last ten "
        "minutes' executions failed.",
    )

    # --- Logs
    log_level: Literal["debug", "info", "warning", "error"] = Field(
        "info", description="Minimum log level."
    )
    log_format: Literal["auto", "console", "json"] = Field(
        "auto", description="`auto` is `console` on a terminal and `json` otherwise."
    )
    log_file: str | None = Field(None, description="Also log to this file, as JSON.")
    log_file_bytes: Bytes = Field(
        52_428_800, ge=1_024, description="The log file is rotated at this size."
    )
    log_file_count: int = Field(5, ge=0, le=1_000, description="Rotated log files to keep.")

    @field_validator(
        "bootstrap_key", "compat_key", "secret_key", "watcher_key", "redis", mode="before"
    )
    @classmethod
    def _none_if_empty(cls, text: object, field: ValidationInfo) -> object:
        if text == "change-me" and field.field_name in _GENERATE_COMMANDS:
            made_by = _GENERATE_COMMANDS[field.field_name]
            raise ValueError(f"is what the examples have; this prints one to set: {made_by}")
        return text or None

    @property
    def replicated(self) -> bool:
        """Whether this is a node of a replicated cluster."""
        return bool(self.cluster or self.etcd)

    @property
    def accepts_passwords(self) -> bool:
        """Whether accounts can sign in."""
        wanted = not self.oidc_issuer if self.passwords == "auto" else self.passwords == "on"
        return wanted and self.auth == "on"

    @model_validator(mode="after")
    def _check_consistency(self) -> Self:
        if self.replicated:
            checks.validate_replication(dict(self))
        if self.auth == "off" and not is_loopback_host(self.host):
            raise ValueError(
                "auth=off is only possible where host is a loopback address (127.0.0.1, ::1 or "
                f"localhost), and {self.host!r} is none: others could do everything"
            )
        if self.oidc_client_id and not self.public_url:
            raise ValueError("oidc_client_id needs public_url, where the provider redirects to")
        if self.heartbeat_interval * 2 > self.lease_ttl:
            raise ValueError(
                "heartbeat_interval must be at most half of lease_ttl, "
                "or one late renewal loses the lease"
            )
        if self.claim_horizon and self.poll_interval * 2 > self.claim_horizon:
            raise ValueError(
                "poll_interval must be at most half of claim_horizon, or runs are claimed late"
            )
        if self.metrics_port == self.port and self.metrics_host in {None, self.host}:
            raise ValueError("metrics_port must differ from the port of the API")
        if self.max_in_flight > self.max_held:
            raise ValueError("max_in_flight must not exceed max_held")
        if (self.tls_cert is None) != (self.tls_key is None):
            raise ValueError("tls_cert and tls_key go together; give both or none")
        return self
