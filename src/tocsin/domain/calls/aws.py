"""What AWS's hosts and error codes mean. A test compares both with botocore's data."""

import re
from fnmatch import fnmatchcase
from functools import lru_cache

_HOST = re.compile(r"(.+)\.(?:amazonaws\.com(?:\.cn)?|on\.aws|api\.aws)")
_REGION = re.compile(r"[a-z]{2,4}(?:-[a-z]+)+-\d+")
_NO_SERVICE = frozenset({"vpce", "dualstack", "global"})

_HOSTS_BY_SIGNING_NAME = {
    "account-access": "account-access-runtime",
    "agent-registry": "agent-registry-control",
    "appconfig": "appconfigdata",
    "appstream": "appstream2",
    "appsync": "appsync-api",
    "aws-marketplace": "marketplace *-marketplace",
    "awsssoportal": "portal.sso",
    "bedrock": "bedrock-runtime bedrock-agent bedrock-agent-runtime bedrock-data-automation*",
    "bedrock-agentcore": "bedrock-agentcore-control",
    "cassandra": "cassandra-streams",
    "chime": "*-chime",
    "cloudhsm": "cloudhsmv2",
    "cloudsearch": "cloudsearchdomain",
    "cloudwatch": "cloudwatch-omni",
    "connect": "contact-lens",
    "credentialbroker": "credentialbroker-control",
    "elasticloadbalancing": "elb-proxy",
    "events": "eventsv2",
    "execute-api": "participant.connect",
    "forecast": "forecastquery",
    "geo-maps": "maps.geo",
    "geo-places": "places.geo",
    "geo-routes": "routes.geo",
    "iam": "iam-toolbox",
    "IngestionService": "importexport",
    "iot-jobs-data": "jobs.iot",
    "iotdata": "data.iot *-ats.iot",
    "IoTSecuredTunneling": "tunneling.iot",
    "ivs": "ivsrealtime",
    "lambda": "lambda-url",
    "lex": "*-v2-lex",
    "memorydb": "memory-db",
    "mgh": "migrationhub-config",
    "mobiletargeting": "pinpoint",
    "partnercentral": "partnercentral-analytics partnercentral-prm",
    "personalize": "personalize-events personalize-runtime",
    "s3": "s3-control s3-accelerate s3-accesspoint",
    "servicecatalog": "servicecatalog-appregistry",
    "ses": "email mail-manager",
    "signer": "data-signer",
    "sms-voice": "sms-voice.pinpoint",
    "sso-oauth": "oidc",
}
"""The ends of host names, before the region, whose last label is not the signing name."""

_SIGNED_FOR_US_EAST = frozenset({"sustainability"})

_THROTTLING = frozenset(
    {
        *("BandwidthLimitExceeded", "LimitExceededException", "ModelNotReadyException"),
        *("PriorRequestNotComplete", "ProvisionedThroughputExceededException", "SlowDown"),
        *("RequestLimitExceeded", "TooManyRequestsException", "TransactionInProgressException"),
    }
)
"""The throttling codes that do not contain the word."""


@lru_cache(maxsize=1_024)
def parse_host(host: str) -> tuple[str, str] | None:
    """Return the signing name and the region, if any, of an AWS host; ``None`` for other hosts."""
    found = _HOST.fullmatch(host)
    if found is None:
        return None
    labels = [
        label.removesuffix("-fips") for label in found[1].split(".") if label not in _NO_SERVICE
    ]
    region = next(filter(_REGION.fullmatch, reversed(labels[-2:])), "")
    labels = [label for label in labels if label != region] or [""]
    service = _signing_name(labels[-2:]) or _signing_name(labels[-1:]) or labels[-1]
    return service, "us-east-1" if service in _SIGNED_FOR_US_EAST else region


def _signing_name(labels: list[str]) -> str | None:
    for name, patterns in _HOSTS_BY_SIGNING_NAME.items():
        for pattern in patterns.split():
            if pattern.count(".") == len(labels) - 1 and fnmatchcase(".".join(labels), pattern):
                return name
    return None


def equivalent_status(code: str) -> int | None:
    """Return the HTTP status that a temporary AWS error stands for; AWS often sends 400."""
    if code in _THROTTLING or "throttl" in code.lower():
        return 429
    return 408 if code in {"RequestTimeout", "RequestTimeoutException"} else None


def means_expired_keys(code: object) -> bool:
    """Whether an error code asks for new keys, as status 401 would; AWS sends 400 or 403."""
    return code in ("ExpiredToken", "ExpiredTokenException", "RequestExpired")
