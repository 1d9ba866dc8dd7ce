"""Google tokens and AWS signatures."""

import hmac
import json
import re
from hashlib import sha256
from urllib.parse import quote

import pytest

from tests.integration.credentials.conftest import call, save, secret
from tests.support.channels.service import Answer
from tests.support.queues.moto import moto_server
from tocsin.domain.credentials.model import Credential


@pytest.mark.slow
@pytest.mark.parametrize("account", ["key@example.com", "node@example.com"])
def test_google_tokens_have_the_right_audience_or_scopes(node, google, target, account):
    source = {"node_identity": True}
    if account.startswith("key"):
        source = {"service_account_key": secret(node, "GOOGLE", google.key_file(account))}

    def claim(path, kind="google_id_token", **fields):
        save(node, "google", type=kind, origins=[target.url], **source, **fields)
        assert call(node, target.url + path, "google")["error"] is None
        issuer, value = google.claims(target.asked[-1])
        assert issuer == account
        return value

    before = len(google.service.asked)
    assert claim("/a?day=1") == claim("/a?at={{ fire_time }}") == f"{target.url}/a"
    assert len(google.service.asked) == before + 1
    assert claim("/b") == f"{target.url}/b"
    assert claim("/{{ fire_time }}") == target.url
    assert claim("/a", audience="shop") == "shop"
    target.first.append(Answer(403))
    assert call(node, target.url, "google")["error"].endswith("for audience shop")
    assert claim("/", "google_access_token") == "https://www.googleapis.com/auth/cloud-platform"
    assert claim("/", "google_access_token", scopes=["a", "b"]) == "a b"


@pytest.mark.slow
def test_token_requests_obey_the_egress_rules(node, google, target, forbidden):
    key = google.key_file("key@example.com").replace(google.service.url, forbidden.url)
    key = secret(node, "DENIED", key)
    save(node, "denied", type="google_id_token", origins=[target.url], service_account_key=key)
    assert call(node, target.url, "denied")["error_kind"] == "blocked"
    assert forbidden.asked == target.asked == []


def verify_sigv4(request, secret_key):
    """Check a signature as the IAM manual describes it; return the key id, region and service."""
    pattern = r"AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), SignedHeaders=(\S+), Signature=(\w+)"
    key_id, scope, names, given = re.fullmatch(pattern, request.headers["authorization"]).groups()
    assert {"host", *(one for one in request.headers if "x-amz-" in one)} <= set(names.split(";"))
    canonical = [
        request.method,
        request.path if "/s3/" in scope else quote(request.path),
        "&".join(f"{name}={quote(value, '')}" for name, value in sorted(request.query.items())),
        "".join(f"{name}:{request.headers[name]}\n" for name in names.split(";")),
        names,
        sha256(request.raw).hexdigest(),
    ]
    digest = sha256("\n".join(canonical).encode()).hexdigest()
    text = f"AWS4-HMAC-SHA256\n{request.headers['x-amz-date']}\n{scope}\n{digest}"
    key = f"AWS4{secret_key}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    assert key.hex() == given
    return key_id, *scope.split("/")[1:3]


@pytest.mark.parametrize("service", ["lambda", "s3"])
def test_the_signature_covers_the_bytes_that_are_sent(node, target, service):
    scope = {"region": "eu-west-1", "service": service}
    save(node, "own", type="aws", origins=[target.url], node_identity=True, **scope)
    url = target.url + "/a:b/grüße x?z=a/b:c&at={{ fire_time }}"
    headers = {"X-Amz-Invocation-Type": "Event", "x-amz-date": "stale"}
    attempt = call(node, url, "own", headers=headers, body={"at": "{{ fire_time }} ü"})
    assert verify_sigv4(target.asked[0], "node-secret-key") == ("AKIDNODE", "eu-west-1", service)
    assert json.loads(attempt["response"]["excerpt"])["x-amz-security-token"] == "[secret]"


@pytest.mark.slow
def test_aws_accepts_a_users_keys_and_an_assumed_role(node):
    def policy(**fields):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **fields}]})

    def identity(key, **fields):
        fields |= {"origins": [moto.url], "region": moto.region, "service": "sts"}
        fields["secret_access_key"] = secret(node, "AWS", key)
        save(node, "aws", type="aws", access_key_id=keys["AccessKeyId"], **fields)
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        form = "Action=GetCallerIdentity&Version=2011-06-15"
        return str(call(node, moto.url, "aws", headers=headers, body_text=form))

    with moto_server() as moto:
        iam = moto.client("iam")
        user = iam.create_user(UserName="cron")["User"]["Arn"]
        trust = policy(Action="sts:AssumeRole", Principal={"AWS": user})
        arn = iam.create_role(RoleName="billing", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        allow = {"PolicyName": "all", "PolicyDocument": policy(Action="*", Resource="*")}
        iam.put_user_policy(UserName="cron", **allow)
        iam.put_role_policy(RoleName="billing", **allow)
        keys = iam.create_access_key(UserName="cron")["AccessKey"]
        iam.close()
        moto.check_signatures()
        role = {"role_arn": arn, "sts_url": moto.url}
        assert user in identity(keys["SecretAccessKey"])
        assert "assumed-role/billing/tocsin" in identity(keys["SecretAccessKey"], **role)
        assert "SignatureDoesNotMatch" in identity("wrong-key")
        assert "responded with 403: SignatureDoesNotMatch" in identity("wrong-key", **role)


@pytest.mark.parametrize(
    ("host", "service", "region"),
    [
        ("lambda.eu-west-1.amazonaws.com", "lambda", "eu-west-1"),
        ("abc.lambda-url.us-east-2.on.aws", "lambda", "us-east-2"),
        ("abc.execute-api.cn-north-1.amazonaws.com.cn", "execute-api", "cn-north-1"),
        ("sqs-fips.us-gov-west-1.amazonaws.com", "sqs", "us-gov-west-1"),
        ("vpce-1-a.sqs.eu-west-1.vpce.amazonaws.com", "sqs", "eu-west-1"),
        ("search-logs.eu-west-1.es.amazonaws.com", "es", "eu-west-1"),
        ("my.bucket.s3.dualstack.eu-west-1.amazonaws.com", "s3", "eu-west-1"),
        ("bucket.s3.amazonaws.com", "s3", "sa-east-1"),
        ("bedrock-runtime-fips.us-east-1.amazonaws.com", "bedrock", "us-east-1"),
        ("a1b2-ats.iot.eu-west-1.amazonaws.com", "iotdata", "eu-west-1"),
        ("email.s3.eu-west-1.amazonaws.com", "s3", "eu-west-1"),
        ("iam.amazonaws.com", "iam", "us-east-1"),
        ("api.example.com", "", "sa-east-1"),
    ],
)
def test_service_and_region_come_from_the_host(host, service, region):
    credential = Credential(type="aws", origins=(), region="sa-east-1")
    assert credential.aws_scope(f"https://{host}/") == (service, region)
