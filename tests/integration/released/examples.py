"""An example definition for each stored feature."""

from tests.api.harness import JOB

BASIC_AUTH = {"type": "basic", "username": "tocsin", "password": "{{ secret.TOKEN }}"}
CALENDAR = {"oncalendar": "daily"}
EMAIL = {"host": "mail.example.com", "from": "tocsin@example.com", "to": ["ops@example.com"]}
OAUTH = {
    "user": "tocsin",
    "oauth_token_url": "https://example.com/token",
    "oauth_client_id": "tocsin",
    "oauth_client_secret": "a secret",
    "oauth_refresh_token": "a token",
    "oauth_scope": "mail",
}
OAUTH_CLIENT = {
    "type": "oauth2",
    "origins": ["https://example.com"],
    "token_url": "https://example.com/token",
    "client_id": "tocsin",
    "client_secret": "{{ secret.TOKEN }}",
}
AWS_KEY = {
    "type": "aws",
    "origins": ["https://example.com"],
    "region": "eu-west-1",
    "access_key_id": "EXAMPLE",
    "secret_access_key": "{{ secret.TOKEN }}",
}
MINIMAL = {
    "board": {"channel": "slack"},
    "calendar": {},
    "channel": {"kind": "email", "settings": EMAIL},
    "credential": OAUTH_CLIENT,
    "digest": {"channel": "slack"},
    "job": JOB,
    "key": {"role": "editor"},
    "limit": {"max_jobs": 1},
    "monitor": {},
    "person": {"email": "ops@example.com", "role": "viewer"},
    "pool": {"concurrency": 1},
    "rule": {},
    "runner": {},
    "secret": {"value": "a secret"},
    "silence": {},
    "source": {"kind": "celery", "instance": "a", "entries": []},
}
"""For each resource, a request that uses only what its first format has."""
DAY_FIELDS = {
    "business_day": {"calendar": "office", "business_day": -1},
    "calendar": {"calendar": "office"},
    "repeat": {"repeat": {"days": 2, "from": "2026-01-01"}},
    "when_closed": {"calendar": "office", "when_closed": "next"},
}
EXAMPLES = {
    **{
        (resource, f"{schedule}.{name}"): {schedule: {"cron": "@daily", **fields}, **others}
        for resource, schedule, others in (
            ("job", "schedule", {}),
            ("monitor", "schedule", {}),
            ("silence", "recurring", {"duration": "1h"}),
        )
        for name, fields in DAY_FIELDS.items()
    },
    **{
        ("channel", f"settings.{name}"): {"settings": EMAIL | OAUTH}
        for name in OAUTH.keys() - {"user"}
    },
    **{
        ("channel", f"settings.{name}"): {
            "kind": "webhook",
            "settings": {"url": "https://example.com", name: value},
        }
        for name, value in (("method", "PUT"), ("content_type", "text/json"), ("body", "{}"))
    },
    ("channel", "settings.daily_summary"): {"settings": EMAIL | {"daily_summary": False}},
    ("channel", "settings.ehlo_name"): {"settings": EMAIL | {"ehlo_name": "example.com"}},
    ("job", "target.arguments"): {"target": {"function": "shop/remind", "arguments": {"user": 6}}},
    ("job", "after"): {"after": ["load"]},
    ("job", "wait"): {"after": ["load"], "wait": "1h"},
    ("job", "links"): {"links": [{"title": "Runbook", "url": "https://example.com"}]},
    ("job", "expect"): {"expect": ["rows>=1"]},
    ("job", "usual"): {"usual": ["rows"]},
    ("job", "notify_output"): {"notify_output": ["mail"]},
    ("job", "owner"): {"owner": "ops"},
    ("job", "pool"): {"pool": "db"},
    ("job", "retention"): {"retention": "90d"},
    ("job", "track"): {"track": "every"},
    ("job", "success_retention"): {"success_retention": "2d"},
    ("job", "retry.on=command_timeout"): {"retry": {"on": ["command_timeout"]}},
    ("job", "retry.on=exit"): {"retry": {"on": ["exit"]}},
    ("job", "retry.on=exit_status"): {"retry": {"on": ["exit_status"]}},
    ("job", "retry.on=keyword"): {"retry": {"on": ["keyword"]}},
    ("job", "target.failure_keywords"): {"target": JOB["target"] | {"failure_keywords": ["error"]}},
    ("job", "target.success_keywords"): {"target": JOB["target"] | {"success_keywords": ["done"]}},
    ("job", "on_failure"): {"on_failure": "load"},
    ("job", "outputs"): {"outputs": ["file"]},
    ("person", "actions"): {"role": "operator", "actions": ["trigger"]},
    ("person", "read_all"): {"role": "operator", "tags": ["support"], "read_all": True},
    ("person", "tags"): {"tags": ["support"]},
    ("job", "params.*.choices"): {"params": {"why": {"choices": ["a"], "default": "a"}}},
    ("job", "params.*.inherit"): {
        "schedule": {"on_demand": True},
        "params": {"file": {"inherit": True}},
    },
    ("job", "target.at_once"): {
        "target": {"command": "backup", "runner": ["db"], "all_runners": True, "at_once": 1}
    },
    ("job", "target.same_runner"): {
        "target": {"command": "backup", "runner": ["db"], "same_runner": True}
    },
    ("job", "params"): {"params": {"customer": {"default": "all"}}},
    ("job", "schedule.on_demand"): {"schedule": {"on_demand": True}},
    ("job", "schedule.oncalendar"): {"schedule": CALENDAR},
    ("job", "target.amqp"): {
        "target": {"amqp": "amqps://example.com", "routing_key": "jobs", "auth": BASIC_AUTH}
    },
    ("job", "target.command"): {"target": {"command": "backup", "runner": ["db"]}},
    ("job", "target.keep_background"): {
        "target": {"command": "#!/bin/sh\nstart", "runner": ["db"], "keep_background": True}
    },
    ("job", "target.credential"): {"target": JOB["target"] | {"credential": "billing"}},
    ("job", "target.deferred"): {"target": JOB["target"] | {"deferred": {"deadline": "1h"}}},
    ("job", "target.function"): {"target": {"function": "shop/clean-up"}},
    ("job", "target.sqs"): {
        "target": {
            "sqs": "https://example.com/1/jobs",
            "credential": "aws",
            "body": 1,
        }
    },
    ("key", "actions=acknowledge"): {"actions": ["acknowledge"]},
    ("key", "actions=command"): {"actions": ["command"]},
    ("monitor", "accept_unproven"): {"accept_unproven": True},
    ("monitor", "accept_status_1"): {"accept_status_1": True},
    ("monitor", "any_host"): {"any_host": True},
    ("monitor", "expect"): {"expect": ["rows>=1"]},
    ("monitor", "usual"): {"usual": ["rows"]},
    ("monitor", "failure_keywords"): {"failure_keywords": ["ERROR"]},
    ("monitor", "ignore_keywords"): {"ignore_keywords": True},
    ("monitor", "schedule.oncalendar"): {"schedule": CALENDAR},
    ("monitor", "shortest_run"): {"shortest_run": "1m"},
    ("monitor", "start_keywords"): {"start_keywords": ["BEGIN"]},
    ("monitor", "success_codes"): {"success_codes": [24]},
    ("monitor", "success_keywords"): {"success_keywords": ["OK"]},
    ("monitor", "unmatched"): {"unmatched": "fail"},
    ("pool", "expire_after"): {"expire_after": "1h"},
    ("rule", "failed_percent"): {"failed_percent": 50},
    ("rule", "on=unproven"): {"on": ["unproven"]},
    ("rule", "skipped_percent"): {"skipped_percent": 50},
    ("rule", "when.kinds=component"): {"when": {"kinds": ["component"]}},
    ("silence", "when.kinds=component"): {"when": {"kinds": ["component"]}},
    ("source", "complete"): {"complete": True},
    ("source", "retired"): {"retired": True},
    ("source", "error"): {"error": "no access"},
    ("source", "environment"): {"environment": "a"},
    **{
        ("source", f"entries.{name}"): {"entries": [{"key": "a", name: value}]}
        for name, value in {
            "max_wait": "1m",
            "max_duration": "1m",
            "last_run": {"status": "idle", "at": "2026-01-01T00:00:00Z"},
            "former_hash": "0123abcd",
        }.items()
    },
    ("runner", "allow_schedules"): {"allow_schedules": True},
    ("secret", "in_body"): {"in_body": True},
    ("secret", "source"): {"value": None, "source": "file:/run/secrets/token"},
    ("silence", "recurring.oncalendar"): {"recurring": CALENDAR, "duration": "1h"},
}
"""By resource and selector, the fields that make a minimal request use a feature."""
