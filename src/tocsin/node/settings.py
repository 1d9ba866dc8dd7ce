"""Every setting of a Tocsin process, with its default, unit and environment variable.

Each field is read from ``TOCSIN_<NAME>`` and can be overridden by the command line. Only ``node``
and ``cli`` read this module; other packages receive the values they need.
``docs/operations/configuration.md`` is generated from here.
"""

import platform
from functools import partial
from typing import Annotated, Literal, Self

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    ValidationInfo,
    WrapValidator,
    field_validator,
    model_validator,
)
from pydantic_settings import (
    BaseSettings,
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
from tocsin.node.setting_sources import EnvironmentSource, keep_file_of_url
from tocsin.node.setting_types import COMMAS, Bytes, Duration
from tocsin.node.sqs_settings import check_inputs
from tocsin.node.sso_settings import SsoSettings

_GENERATE_COMMANDS = {
    "bootstrap_key": "echo tcs_$(openssl rand -hex 32)",
    "secret_key": "openssl rand -base64 32",
}
"""Commands suggested when a secret still has its example value."""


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
        return init_settings, EnvironmentSource(settings_cls)

    # --- Server
    host: str = Field(
        "127.0.0.1", description="The address on which the node serves the API and the web UI."
    )
    port: int = Field(
        8080,
        ge=0,
        le=65535,
        description="The port of the API and the web UI. With 0, the node picks a free port.",
    )
    tls_cert: str | None = Field(
        None,
        description="A PEM file with the certificate chain. If it is set, `port` serves only "
        "HTTPS. The node reloads the file when it changes.",
    )
    tls_key: str | None = Field(None, description="A PEM file with the certificate's private key.")
    database: Annotated[str, WrapValidator(keep_file_of_url)] = Field(
        "sqlite:///tocsin.db",
        description="Database URL: `sqlite:///FILE` (four slashes for an absolute path), or "
        "`postgresql://USER:PASSWORD@HOST:5432/NAME` with any libpq parameter.",
    )
    database_wait: Duration = Field(
        30_000,
        ge=0,
        le=3_600_000,
        description="How long a starting node waits for PostgreSQL to respond before it exits.",
    )
    backup_dir: str | None = Field(
        None,
        min_length=1,
        description="A directory in which a node on SQLite makes a verified backup every day, and "
        "keeps the last seven. By default, `tocsin serve` keeps two beside the database while "
        "there is room. `off` makes none. Each node of a replicated cluster backs up its own copy.",
    )
    redis: Annotated[str | None, AfterValidator(checks.validate_redis_url)] = Field(
        None,
        description="The URL of an optional Redis server: `redis://:PASSWORD@HOST:6379/0`, "
        "`rediss://…` for TLS, or `redis+sentinel://HOST1,HOST2/SERVICE`. Nodes use it to count "
        "API rate limits together, and to pass live updates for the web UI to each other. Without "
        "Redis, each node counts separately, and the updates go through the database.",
    )
    notify: bool = Field(
        True,
        description="Whether a node tells the other nodes at once when a job changes. If this is "
        "off, they find the change when they next poll the database, so a triggered run can start "
        "up to `poll_interval` late.",
    )
    database_prepare: bool | None = Field(
        None,
        description="Whether to use prepared statements on PostgreSQL, which are faster. If it is "
        "unset, a node uses them unless it finds a pooler such as PgBouncer in between.",
    )
    node_name: str = Field(
        default_factory=lambda: platform.node() or "node",
        min_length=1,
        max_length=100,
        description="The name of this node in the history of runs, in logs and in metrics. It "
        "must be unique in a replicated cluster. The default is the host name.",
    )
    processes: int = Field(
        1,
        ge=1,
        le=64,
        description="How many server processes to start on the same port, to use more CPU cores. "
        "Each is a node, named `<node_name>-1` and so on. Use at most one for each core.",
    )
    auth: Literal["on", "off"] = Field(
        "on",
        description="With `off`, no request needs a key. This is for experiments, and works only "
        "if `host` is a loopback address.",
    )
    passwords: Literal["auto", "on", "off"] = Field(
        "auto",
        description="Whether people can sign in with a password. With `auto`, they can unless "
        "single sign-on is set up with `oidc_issuer`.",
    )
    require_second_factor: bool = Field(
        False,
        description="Whether an account with a password must add an authenticator app before it "
        "can do anything else. It needs a master key. Keys and single sign-on are exempt.",
    )
    session_lifetime: Duration = Field(
        7 * 86_400_000,
        ge=60_000,
        le=365 * 86_400_000,
        description="How long a browser stays signed in after signing in with a password or a key.",
    )
    bootstrap_key: str | None = Field(
        None,
        repr=False,
        min_length=8,
        max_length=200,
        pattern=r"^[\x21-\x7e]*$",
        description="The first admin key of a new database. If it is unset, the node generates "
        "one and prints it, unless you have set `log_format` to `json`. Use visible ASCII "
        "characters, of which at least 32 should be random.",
    )
    watcher_key: str | None = Field(
        None,
        repr=False,
        min_length=32,
        max_length=200,
        pattern=r"^[\x21-\x7e]*$",
        description="Random text that becomes an API key named `watcher`, which has only the "
        "action `ping`, in the namespace `default`. The Helm chart sets it for its watcher of "
        "Kubernetes CronJobs.",
    )
    trusted_proxies: Annotated[str, AfterValidator(checks.validate_networks), COMMAS] = Field(
        "",
        description="The addresses and networks of your reverse proxies, separated by commas. The "
        "headers `X-Forwarded-For` and `X-Forwarded-Proto` count only in requests from these.",
    )
    public_url: Annotated[str, AfterValidator(checks.validate_public_url)] = Field(
        "",
        description="The URL at which people and programs reach Tocsin. Links in alerts, ping "
        "URLs and the URLs to which workers report begin with it. If it is unset, ping URLs use "
        "the address in the request. The others use the address that the node listens on, or its "
        "host name if it listens on all interfaces.",
    )
    cors_origins: Annotated[str, AfterValidator(checks.validate_origins), COMMAS] = Field(
        "",
        description="The origins of web pages that may call the API with a key, such as "
        "`https://tools.example.com`, separated by commas.",
    )
    public_metrics: bool = Field(
        False,
        description="Whether `/metrics` can be read without a key. The metrics contain no names "
        "of jobs.",
    )
    metrics_port: int | None = Field(
        None,
        ge=1,
        le=65535,
        description="A second port that serves only `/metrics`, without a key or TLS.",
    )
    metrics_host: str | None = Field(
        None, description="The address on which `metrics_port` listens. The default is `host`."
    )
    demo: bool = Field(
        False,
        description="Whether to add the demonstration to a database without jobs. The node then "
        "serves a test endpoint, and lets jobs call its own address.",
    )

    # --- Replication
    cluster: Annotated[str, parsed_by(PeerDiscovery.parse), COMMAS] = Field(
        "",
        description="All nodes of the cluster, as in `n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3`, or "
        "where to look them up: `dns:NAME`, `srv:NAME`, `kubernetes:SELECTOR` or "
        "`serf:HOST:PORT`. Each node uses the ports 7380 to 7382. To use three others, add the "
        "first to its address, as in `n1=10.0.0.1:9000`.",
    )
    cluster_address: Annotated[str, AfterValidator(checks.normalize_peer_address)] = Field(
        "",
        description="The address at which the other nodes reach this one, as `HOST` or "
        "`HOST:PORT`. It must never change. The default is this node's address in `cluster`.",
    )
    cluster_size: int = Field(
        3,
        ge=1,
        le=9,
        description="How many nodes must be found before a new cluster starts, if `cluster` looks "
        "them up.",
    )
    cluster_tls: str | None = Field(
        None,
        description="The directory of certificates that `tocsin cluster certs` has created, with "
        "which the nodes use TLS with each other, or `off`. A new cluster needs one of the two, "
        "unless its addresses are on loopback.",
    )
    leader_timeout: Duration = Field(
        2_000,
        ge=500,
        le=60_000,
        description="How long the leader may be unreachable before another node takes over. It "
        "must be the same on every node.",
    )
    copy_check_interval: Duration = Field(
        600_000,
        ge=1_000,
        le=604_800_000,
        description="How often the nodes compare a hash of their data, to find and replace a "
        "damaged copy. With a large database they compare less often, so that this takes at most "
        "1 % of their time.",
    )
    etcd: Annotated[str, AfterValidator(checks.validate_etcd_urls), COMMAS] = Field(
        "",
        description="The URLs of an etcd cluster that you operate, separated by commas. The nodes "
        "then use it instead of starting their own. Tocsin compacts the history of all keys in "
        "that etcd.",
    )
    etcd_prefix: str = Field(
        "tocsin", min_length=1, description="The prefix of Tocsin's keys in etcd."
    )
    etcd_user: str = Field("", description="The user name for your etcd.")
    etcd_password: str | None = Field(None, repr=False, description="The password of `etcd_user`.")
    etcd_ca: str | None = Field(
        None, description="A PEM file with the certificate authority of your etcd."
    )
    etcd_cert: str | None = Field(
        None, description="A file with the client certificate for your etcd."
    )
    etcd_key: str | None = Field(None, description="A file with the private key of `etcd_cert`.")
    etcd_quota: Bytes = Field(
        2_147_483_648,
        ge=4_194_304,
        le=8_589_934_592,
        description="The maximum size of the log of changes in etcd. Once the log is half this "
        "size, old changes are deleted even if a node has not received them yet. That node must "
        "then copy the leader's whole database.",
    )

    # --- Running jobs
    claim_horizon: Duration = Field(
        1_000,
        ge=0,
        le=60_000,
        description="How long before its scheduled time a node claims a run. Raise it if a slow "
        "database makes runs start late.",
    )
    poll_interval: Duration = Field(
        500,
        ge=10,
        le=30_000,
        description="The longest time between two searches of the database for runs to claim. It "
        "may be at most half of `claim_horizon`, unless `claim_horizon` is zero. A single node "
        "with nothing due soon searches once a second, since all new work comes through it.",
    )
    max_held: int = Field(
        20_000,
        ge=1,
        le=1_000_000,
        description="How many unfinished runs a node may have claimed at once. It must be at "
        "least `max_in_flight`.",
    )
    max_in_flight: int = Field(
        1_000,
        ge=1,
        le=100_000,
        description="How many calls a node makes at once. Further calls wait. The node lowers "
        "this number if its limit on open files is too low for it.",
    )
    max_in_flight_per_lane: int = Field(
        250,
        ge=1,
        le=100_000,
        description="How many calls a node makes at once to one origin, such as "
        "`https://shop.example.com`. This keeps one slow service from delaying the calls to "
        "others.",
    )
    max_in_flight_per_job: int = Field(
        100,
        ge=1,
        le=100_000,
        description="How many calls a node makes at once for one job.",
    )
    lease_ttl: Duration = Field(
        5_000,
        ge=500,
        le=300_000,
        description="How long a node's lease lasts without a renewal. If a node dies, the others "
        "take over its runs after this time.",
    )
    heartbeat_interval: Duration = Field(
        1_000,
        ge=100,
        le=60_000,
        description="How often a node renews its lease. It may be at most half of `lease_ttl`.",
    )
    adopt_interval: Duration = Field(
        10_000,
        ge=1_000,
        le=600_000,
        description="How often a node rereads the runs that it has claimed, in case it missed the "
        "news that one was changed or cancelled.",
    )
    shutdown_grace: Duration = Field(
        30_000,
        ge=0,
        le=3_600_000,
        description="How long a stopping node waits for its calls in progress to end.",
    )

    # --- Calls
    max_response: Bytes = Field(
        1_048_576,
        ge=0,
        le=1_073_741_824,
        description="How much of a response's body Tocsin searches for a job's keywords and "
        "numbers. A longer response is an error only if the job has outputs. Tocsin reads and "
        "discards up to eight times this size, and then closes the connection.",
    )
    excerpt: Bytes = Field(
        4_096,
        ge=0,
        le=65_536,
        description="How much of each response's body is stored in the history. If a run has more "
        "than ten attempts, only the first and the last nine keep this much, and the others keep "
        "200 characters.",
    )
    connect_timeout: Duration = Field(
        10_000,
        ge=10,
        le=300_000,
        description="How long it may take to connect to a target. This time counts towards the "
        "job's timeout.",
    )
    connect_ahead: Duration = Field(
        10_000,
        ge=0,
        le=60_000,
        description="How long before a run Tocsin may open its HTTPS connection, so that the "
        "request is sent on time. `0s` turns this off.",
    )
    idle_connection: Duration = Field(
        4_000,
        ge=0,
        le=3_600_000,
        description="How long an unused connection stays open for the next call. Keep it below "
        "the target's own idle timeout, which is often 5 seconds. Otherwise the target can close "
        "a connection just as a call begins, and that attempt may fail.",
    )
    egress_allow: Annotated[str, parsed_by(lambda x: EgressRules.parse(allow=x)), COMMAS] = Field(
        "",
        description="The private networks, addresses and hosts that calls may reach, separated by "
        "commas, such as `10.0.0.0/8`, `[fd00::1]:8080` or `*.internal`.",
    )
    egress_deny: Annotated[str, parsed_by(lambda x: EgressRules.parse(deny=x)), COMMAS] = Field(
        "",
        description="The networks, addresses and hosts that calls may never reach, separated by "
        "commas. `*` denies everything that `egress_allow` does not list.",
    )
    egress_ports: Annotated[str, parsed_by(lambda x: EgressRules.parse(ports=x)), COMMAS] = Field(
        "",
        description="The ports that calls may reach, separated by commas, such as "
        "`443,8000-8999`, besides those that an entry of `egress_allow` names. By default, "
        "every port is allowed.",
    )

    proxy: Annotated[str | None, parsed_by(lambda url: ProxyRules.parse(url, ""))] = Field(
        None,
        repr=False,
        description="An HTTP proxy through which calls are made with CONNECT: `http://HOST:PORT` "
        "or `http://USER:PASSWORD@HOST:PORT`. RabbitMQ, email and Apprise do not use it.",
    )
    no_proxy: Annotated[str, parsed_by(partial(ProxyRules.parse, None)), COMMAS] = Field(
        "localhost,127.0.0.0/8,::1",
        description="The hosts, addresses and networks that are called without the proxy, "
        "separated by commas. A host includes its subdomains, and each entry may have a port. `*` "
        "matches everything.",
    )
    node_identity: Annotated[str, parsed_by(IdentityGrants), COMMAS] = Field(
        "",
        description="Which namespaces may authenticate their calls with the AWS or Google "
        "identity of this machine. For example, `aws:billing,google:*` allows the AWS identity in "
        "the namespace `billing`, and the Google identity in all. By default, none may.",
    )

    # --- Secrets
    secret_key: Annotated[str | None, COMMAS] = Field(
        None,
        repr=False,
        description="The master key: 32 bytes in base64 or hexadecimal, the same on every node. "
        "During a rotation (`tocsin secrets rekey`), separate the keys by commas. The first key "
        "encrypts, and all of them can decrypt. With SQLite, the default is a key in a file "
        "beside the database.",
    )
    secret_key_file: str | None = Field(
        None,
        description="A file with the master keys, one on each line, as an alternative to "
        "`secret_key`.",
    )
    secret_key_lost: bool = Field(
        default=False,
        description="Whether a node starts although no master key decrypts any of the stored "
        "secrets and channels. Turn this on only if the key is lost for good, and set them again.",
    )

    # --- Job defaults
    default_timeout: Duration | None = Field(
        None,
        ge=1,
        le=86_400_000,
        description="How long one attempt may take (`target.timeout`).",
    )
    default_max_attempts: int | None = Field(
        None,
        ge=1,
        le=100,
        description="How many attempts a run gets, including the first (`retry.max_attempts`).",
    )
    default_retry_initial: Duration | None = Field(
        None,
        ge=0,
        le=86_400_000,
        description="The delay before the first retry (`retry.initial`).",
    )
    default_retry_factor: float | None = Field(
        None,
        ge=1,
        le=100,
        description="The factor by which each further delay grows (`retry.factor`).",
    )
    default_retry_max: Duration | None = Field(
        None,
        ge=0,
        le=604_800_000,
        description="The limit up to which the delay grows (`retry.max`).",
    )
    default_retry_jitter: float | None = Field(
        None,
        ge=0,
        le=1,
        description="The random variation of each delay (`retry.jitter`). With 0.1, a delay is up "
        "to 10 % shorter or longer.",
    )
    default_misfire: Literal["latest", "all", "skip"] = Field(
        "latest",
        description="Which of the runs that were missed during an outage start afterwards "
        "(`misfire.policy`): the newest, all or none.",
    )

    # --- Limits
    max_jobs: int = Field(
        1_000_000,
        ge=0,
        description="How many jobs the installation may have. Paused and finished jobs count "
        "until they are deleted.",
    )
    min_interval: Duration = Field(
        1_000,
        ge=1_000,
        le=86_400_000,
        description="The shortest time that a schedule may have between two runs. It is checked "
        "when a schedule is saved, so existing jobs keep their schedules.",
    )
    max_monitors: int = Field(
        100_000, ge=0, description="How many monitors the installation may have."
    )
    max_definition_bytes: Annotated[Bytes, BeforeValidator(percent_of_memory)] = Field(
        4_294_967_296,
        ge=0,
        description="The maximum total size of all jobs' definitions, measured as JSON. Instead "
        "of a size, you can give a percentage of the machine's or container's memory, such as "
        "`25%`.",
    )
    memory_limit: Bytes | None = Field(
        None,
        ge=134_217_728,
        description="The memory that the server may use, with all its processes. A heavy request, "
        "such as applying a large file, is refused when 80 % of this is in use. The default is "
        "the memory of the machine or container.",
    )
    heavy_request_timeout: Duration = Field(
        300_000,
        ge=1_000,
        description="How long the server may work on a heavy request, such as planning, "
        "rehearsing or exporting many jobs, or importing a calendar.",
    )
    max_body: Bytes = Field(
        1_048_576,
        ge=1_024,
        description="The maximum size of the body of an ordinary API request. Batches and files "
        "have the limit `max_batch_body`, a source's list of jobs may have 10 MiB, and a request "
        "to a trigger URL may have 32 MiB even if this limit is lower. Pings have their own "
        "limits.",
    )
    max_batch_body: Bytes = Field(
        67_108_864,
        ge=1_024,
        description="The maximum size of a request with many definitions, such as a batch of jobs "
        "or a file from `tocsin apply`.",
    )
    max_connections: int = Field(
        2_000,
        ge=2,
        le=50_000,
        description="How many connections each process accepts, up to half of its limit on open "
        "files. One client address may use half of these connections, unless it is in "
        "`trusted_proxies`.",
    )
    max_batch: int = Field(
        10_000, ge=1, le=100_000, description="How many jobs one batch request may contain."
    )

    rate_limit: Annotated[str, AfterValidator(checks.validate_rate)] = Field(
        "100/minute",
        description="How many write requests each API key may make, such as `100/minute`, or "
        "`off` for no limit. A key may make 20 times as many read requests. Requests without a "
        "key are counted by IP address.",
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
        description="The API key that is used for requests to `/compat/` that have no key. Anyone "
        "who can reach the server gets its permissions. If it is unset, each request needs a key.",
    )
    compat_every: Duration = Field(
        86_400_000,
        ge=1_000,
        le=315_619_200_000,
        description="How often a recurring task of the `task-scheduler` API runs, unless its "
        "request has the parameter `every`.",
    )
    compat_timezone: Annotated[str, AfterValidator(checks.validate_timezone)] = Field(
        "UTC",
        description="The time zone in which the `task-scheduler` API reads times that have no UTC "
        "offset.",
    )
    compat_strict: bool = Field(
        default=False,
        description="Whether to copy a few details of the original servers, such as their retry "
        "delays, in which Tocsin otherwise differs.",
    )

    # --- Alerts
    alert_timezone: Annotated[str, AfterValidator(checks.validate_timezone)] = Field(
        "UTC",
        description="The daily summary is sent at 08:00 in this time zone. An alert shows its "
        "times in this zone too, unless its jobs and monitors share a zone other than UTC.",
    )
    sqs_inputs: Annotated[str, AfterValidator(check_inputs), COMMAS] = Field(
        "",
        description="The Amazon SQS queues from which to read monitors' reports, separated by "
        "commas. Write each as `CREDENTIAL=QUEUE_URL`, or as `NAMESPACE/CREDENTIAL=QUEUE_URL`.",
    )
    watchdog_url: Annotated[str, AfterValidator(checks.validate_http_url)] = Field(
        "",
        description="A ping URL of another monitoring service. The node calls it every minute "
        "while it can run jobs and deliver alerts, so that the service alerts you otherwise.",
    )
    outage_alert_after: Duration = Field(
        60_000,
        ge=0,
        le=86_400_000,
        description="A node that cannot use its database for this long sends an alert to the "
        "default channels. `0s` turns this alert off.",
    )
    public_status: Annotated[str, COMMAS] = Field(
        "",
        description="The namespaces that have a public status page and badges, separated by "
        "commas. Anybody can then see the names and health of their monitors.",
    )
    apprise: bool = Field(
        False,
        description="Whether channels may send alerts through the Apprise library. Such channels "
        "can reach any address, because the egress rules do not apply to them.",
    )

    # --- History
    retention: Duration = Field(
        30 * 86_400_000,
        ge=60_000,
        description="How long finished runs and their output are kept, unless their job sets its "
        "own `retention`.",
    )
    success_retention: Duration | None = Field(
        None,
        ge=86_400_000,
        description="A shorter time for which successful runs are kept. Some successes are "
        "exempt, such as those among each job's 50 newest runs.",
    )
    finished_job_retention: Duration | None = Field(
        None,
        ge=3_600_000,
        description="How long one-off jobs are kept after they have completed or been cancelled. "
        "If it is unset, they are kept forever, and count towards `max_jobs`.",
    )
    monitor_retention: Duration = Field(
        30 * 86_400_000,
        ge=86_400_000,
        description="How long monitor reports and closed incidents are kept. A monitor can set "
        "its own `retention` for its reports.",
    )
    audit_retention: Duration = Field(
        400 * 86_400_000,
        ge=86_400_000,
        description="How long entries of the audit log are kept. Expired entries are deleted a "
        "whole day at a time, and the log records each deletion as `audit.expire`.",
    )
    retention_interval: Duration = Field(
        60_000, ge=1_000, le=86_400_000, description="How often expired history is deleted."
    )
    events_kept: int = Field(
        10_000,
        ge=10,
        le=1_000_000,
        description="How many recent events are kept, so that a client of the stream "
        "`/api/v1/events` can catch up after it reconnects.",
    )
    degraded_ratio: float = Field(
        0.1,
        ge=0,
        le=1,
        description="If more than this fraction of the last ten minutes' runs have failed, "
        "`/healthz` reports the status `degraded`.",
    )

    # --- Logs
    log_level: Literal["debug", "info", "warning", "error"] = Field(
        "info", description="The least severe level that is logged."
    )
    log_format: Literal["auto", "console", "json"] = Field(
        "auto",
        description="`console` is for people to read, and `json` has one object on each line. "
        "`auto` chooses `console` on a terminal, and `json` otherwise.",
    )
    log_file: str | None = Field(
        None, description="A file to which the node also writes its log, as JSON."
    )
    log_file_bytes: Bytes = Field(
        52_428_800, ge=1_024, description="The log file is rotated at this size."
    )
    log_file_count: int = Field(
        5, ge=0, le=1_000, description="How many rotated log files are kept."
    )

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
    def cluster_certificates(self) -> str | None:
        """The directory of the cluster's certificates; ``None`` if its nodes use no TLS."""
        return None if self.cluster_tls == "off" else self.cluster_tls

    @property
    def accepts_passwords(self) -> bool:
        """Whether accounts can sign in."""
        wanted = not self.oidc_issuer if self.passwords == "auto" else self.passwords == "on"
        return wanted and self.auth == "on"

    @model_validator(mode="after")
    def _check_consistency(self) -> Self:
        if self.run_commands and platform.system() != "Linux":
            raise ValueError("--run-commands needs Linux; set up a runner on a Linux host instead")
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
        if self.backup_dir not in {None, "off"} and self.database.startswith("postgres"):
            raise ValueError("backup_dir is only for SQLite; back up PostgreSQL with pg_dump")
        if self.metrics_port == self.port and self.metrics_host in {None, self.host}:
            raise ValueError("metrics_port must differ from the port of the API")
        if self.max_in_flight > self.max_held:
            raise ValueError("max_in_flight must not exceed max_held")
        if (self.tls_cert is None) != (self.tls_key is None):
            raise ValueError("tls_cert and tls_key go together; give both or none")
        return self
