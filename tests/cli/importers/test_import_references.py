"""In every format, an unresolved reference never becomes literal text in an active job."""

import json
import re
from base64 import b64encode

import pytest

from tests.cli.importers.importing import convert_fixture, cron_job, dkron, manifests

convert = convert_fixture
BASE = ("--base", "https://a.example")


def script(url, header, body):
    return f'curl -H "X-Shop: {header}" -d "{body}" "{url}"'


def arguments(url, header, body, **container):
    return cron_job("curl", "-H", f"X-Shop: {header}", "-d", body, url, **container)


def dkron_http(url, header, body):
    return dkron("http", url=url, method="POST", headers=f'["X-Shop: {header}"]', body=body)


def cloud_scheduler(url, header, body):
    target = {"uri": url, "headers": {"X-Shop": header}, "body": b64encode(body.encode()).decode()}
    return {"schedule": "0 3 * * *", "httpTarget": target}


def eventbridge(url, header, body):
    target = {
        "Arn": "a",
        "Input": json.dumps([body]),
        "HttpParameters": {"HeaderParameters": {"X-Shop": header}},
    }
    return [
        {"Name": "a", "ScheduleExpression": "rate(1 day)", "Target": target},
        {"ApiDestinations": [{"ApiDestinationArn": "a", "InvocationEndpoint": url}]},
    ]


def terraform_google(url, header, body):
    return f'''resource "google_cloud_scheduler_job" "a" {{
      schedule = "0 3 * * *"
      http_target {{
        uri     = "{url}"
        headers = {{ X-Shop = "{header}", Content-Type = "application/json" }}
        body    = base64encode(jsonencode({{ a = "{body}" }}))
      }}
    }}'''


def terraform_aws(url, parameter, body):
    return f'''resource "aws_cloudwatch_event_rule" "a" {{ schedule_expression = "rate(1 day)" }}
    resource "aws_cloudwatch_event_api_destination" "a" {{ invocation_endpoint = "{url}" }}
    resource "aws_cloudwatch_event_target" "a" {{
      rule  = aws_cloudwatch_event_rule.a.id
      arn   = aws_cloudwatch_event_api_destination.a.arn
      input = jsonencode(["{body}"])
      http_target {{ query_string_parameters = {{ a = "{parameter}" }} }}
    }}'''


def as_path(url, header, body):
    return f"{url.removeprefix('https:/')}/{header}/{body}"


EXPANDED = {
    "crontab": ("${%s}", "", lambda *parts: f"0 3 * * * {script(*parts)}"),
    "wget": (
        "$%s",
        "",
        lambda url, header, body: f"@daily wget -O- --header=X:{header} --post-data={body} {url}",
    ),
    "kubernetes": ("$(%s)", "", arguments),
    "kubernetes-shell": ("$%s", "", lambda *parts: cron_job("sh", "-c", script(*parts))),
    "kubernetes-both": ("$(%s)", "", lambda *parts: cron_job("sh", "-c", script(*parts))),
    "dkron-shell": ("$%s", "", lambda *parts: dkron("shell", shell="true", command=script(*parts))),
    "terraform-variable": ("${%s}", "var.", terraform_google),
    "terraform-resource": ("${%s}", "data.a.b.", terraform_google),
    "terraform-aws": ("${%s}", "module.a.", terraform_aws),
}
"""Each format's reference syntax, the prefix of its names, and a function that builds a file."""

TEMPLATED = {
    "crontab-quoted": ("$%s", "", lambda *parts: "@daily " + script(*parts).replace('"', "'")),
    "envsubst": ("${%s}", "", arguments),
    "helm": ("{{%s}}", ".Values.", arguments),
    "dkron": ("${%s}", "", dkron_http),
    "cloud-scheduler": ("${%s}", "", cloud_scheduler),
    "eventbridge": ("${%s}", "", eventbridge),
    "vercel": (
        "$%s",
        "",
        lambda *parts: {"crons": [{"path": as_path(*parts), "schedule": "0 3 * * *"}]},
    ),
    "app-engine": (
        "${%s}",
        "",
        lambda *parts: {"cron": [{"url": as_path(*parts), "schedule": "every day 03:00"}]},
    ),
}
"""The same for references that the scheduler itself does not expand."""

POSITIONS = ("host", "path", "query", "header", "body")


def request(position, text):
    host, path, query, header, body = (text if one == position else "a" for one in POSITIONS)
    return f"https://{host}.example/{path}?q={query}", header, body


@pytest.mark.slow(except_for=["terraform-variable-host", "wget-body"])
@pytest.mark.parametrize("position", POSITIONS)
@pytest.mark.parametrize("kind", EXPANDED | TEMPLATED)
def test_a_reference_is_flagged_until_set_supplies_it(convert, kind, position):
    syntax, prefix, build = (EXPANDED | TEMPLATED)[kind]
    name = f"{prefix}TENANT"
    content = build(*request(position, syntax % name))
    result = convert(content, *BASE)
    assert [job for job in result.jobs if job.get("status") != "paused"] == []
    assert re.search(r"(depends on|would send) \S*TENANT.*--set", result.text)

    (job,) = convert(content, *BASE, "--set", f"{name}=north").jobs
    (expected,) = convert(build(*request(position, "north")), *BASE).jobs
    assert "north" in str(job["target"])
    assert job | {"name": ""} == expected | {"name": ""}


@pytest.mark.parametrize("position", POSITIONS)
@pytest.mark.parametrize("kind", EXPANDED)
def test_an_unknown_credential_becomes_a_secret(convert, kind, position):
    syntax, prefix, build = EXPANDED[kind]
    result = convert(build(*request(position, syntax % f"{prefix}API_TOKEN")))
    if position == "host":
        assert result.jobs == []
        return
    (job,) = result.jobs
    (secret,) = re.findall(r"tocsin secrets set (\S+)", result.text)
    (expected,) = convert(build(*request(position, "north"))).jobs
    assert "status" not in job
    assert str(job["target"]).replace(f"{{{{ secret.{secret} }}}}", "north") == str(
        expected["target"]
    )


@pytest.mark.parametrize(
    "option",
    [
        "$X",
        "-$X",
        "--$X",
        "-H $X",
        "-X $X",
        "-m $X",
        "-b $X",
        "-A $X",
        "--retry $X",
        "--data-urlencode a=$X",
    ],
)
def test_a_reference_in_any_curl_option_is_flagged(convert, option):
    result = convert(f"@daily curl {option} https://a.example")
    assert result.jobs == []
    assert "--set X=VALUE" in result.text


def test_foreign_placeholders_are_escaped(convert):
    (job,) = convert("@daily curl -d '{''{ secret.other }}' https://a.example").jobs
    assert (job["status"], job["target"]["body_text"]) == ("paused", "{{{{ secret.other }}")


def test_kubernetes_variables_resolve_in_the_kubelets_order(convert):
    def source(kind, namespace, **data):
        return {"kind": kind, "metadata": {"name": "app", "namespace": namespace}, "data": data}

    job = cron_job(
        "curl",
        "$(URL)/$(DAYS)/$(C_days)/$(C_tier)/$(pin)",
        envFrom=[{"configMapRef": {"name": "app"}, "prefix": "C_"}, {"secretRef": {"name": "app"}}],
        env=[
            {"name": "C_tier", "value": "own"},
            {"name": "SPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}},
            {"name": "URL", "value": "https://a.example/$(SPACE)"},
            {"name": "DAYS", "valueFrom": {"configMapKeyRef": {"name": "app", "key": "days"}}},
        ],
    )
    result = convert(
        manifests(
            job,
            source("ConfigMap", "shop", days="7", tier="shared"),
            source("ConfigMap", "other", days="1"),
            source("Secret", "shop", pin="aHVzaA=="),
        )
    )
    assert result.jobs[0]["target"]["url"] == "https://a.example/shop/7/7/own/{{ secret.app-pin }}"
    assert "aHVzaA" not in result.text


def test_different_credentials_never_share_a_secret(convert):
    logins = [
        "-u ops:hush1 a.example",
        "-u ops:hush2 a.example",
        "ops:hush1@b.example",
        "-u hush: a.example",
    ]
    result = convert("".join(f"@daily curl {login}\n" for login in [*logins, logins[0]]))
    names = re.findall(r"secret\.([\w-]+)", str(result.jobs))
    assert (len(set(names)), names[0]) == (4, names[4])
    assert "hush" not in result.text

    env = [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "app", "key": "token"}}}]
    parts = request("header", "$(TOKEN)")
    for content in (
        manifests(*(arguments(*parts, env=env, namespace=one) for one in "ab")),
        manifests(*(arguments(*parts, envFrom=[{"secretRef": {"name": one}}]) for one in "ab")),
        "".join(f"@daily cd /{one} && . ./.env && curl a.example/$TOKEN\n" for one in "ab"),
    ):
        assert len(set(re.findall(r"secret\.([\w-]+)", str(convert(content).jobs)))) == 2


def test_prefix_and_owner_keep_teams_apart(convert):
    result = convert(
        "@daily curl a.example/bill?key=$K\n@daily /opt/backup\n",
        "--prefix",
        "north",
        "--owner",
        "north-team",
    )
    assert result.owner == "north-team"
    assert [one["name"] for one in result.jobs + result.monitors] == ["north-bill", "north-backup"]
    assert result.jobs[0]["target"]["url"].endswith("{{ secret.north-K }}")
    assert "--monitor north-backup --" in result.text


def test_the_bearer_token_goes_to_one_origin(convert):
    lines = [
        "https://a.example/a",
        "-H 'authorization: own' https://a.example/b",
        "https://b.example",
    ]
    content = "".join(f"@daily curl {line}\n" for line in lines)
    assert (
        "to both https://a.example and https://b.example"
        in convert(content, "--bearer", "CRON").text
    )
    result = convert(content, "--bearer", "CRON", *BASE)
    assert [job["target"].get("auth") for job in result.jobs] == [
        {"type": "bearer", "token": "{{ secret.CRON }}"},
        None,
        None,
    ]
    assert "authorization: readable here" in result.text


def test_a_misspelled_set_gets_a_warning(convert):
    assert "--set HOTS has no effect" in convert("@daily curl $HOST", "--set", "HOTS=a").text


def test_an_encoded_query_parameter_can_be_a_secret(convert):
    (job,) = convert('@daily curl -G --data-urlencode "a=b $TOKEN" https://a.example/').jobs
    assert job["target"]["url"] == "https://a.example/?a=b+{{ secret.TOKEN }}"
