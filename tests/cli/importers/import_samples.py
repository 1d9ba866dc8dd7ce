"""Sample inputs for ``tocsin import``."""

import json

TIMER = """
[Unit]
Description=Backs up

[Timer]
OnCalendar=weekly
# A drop-in:
OnCalendar=
OnCalendar=*-*-* 02:00
RandomizedDelaySec=10min
"""
SERVICE = """
[Service]
Type=oneshot
User=backup
ExecStart=-/opt/backup.sh --to %H \\
    "$TARGET"
"""
CRONTAB = """\
CRON_TZ=Europe/Berlin
*/5 * * * * curl -fsS -m 10 https://shop.example/send-mails >/dev/null 2>&1
@daily wget -qO- "https://shop.example/cron?task=cleanup"
15 4 * * * /usr/local/bin/backup.sh && curl https://hc.example/ping/backup
61 * * * * curl https://shop.example/never
"""
KUBERNETES = """\
apiVersion: v1
kind: ConfigMap
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: late-orders, namespace: shop, labels: {team: orders, helm.sh/chart: x-1}}
spec:
  schedule: "0 9 * * *"
  timeZone: Asia/Jakarta
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 60
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 4
      activeDeadlineSeconds: 300
      template:
        spec:
          containers:
          - name: call
            image: docker.io/curlimages/curl:8.1
            args: [-fsS, -H, "X-Token: $(TOKEN)", "https://$(HOST)/late"]
            env:
            - {name: HOST, value: orders.example}
            - {name: TOKEN, valueFrom: {secretKeyRef: {name: orders, key: token}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: "@hourly"
  jobTemplate: {spec: {template: {spec: {containers: [{name: a, command: [/report, --all]}]}}}}
"""
APP_ENGINE = """\
cron:
- description: close the month
  url: /tasks/close
  schedule: 1 of month 04:30
  timezone: Europe/Berlin
  retry_parameters: {job_retry_limit: 3, min_backoff_seconds: 30}
- url: /tasks/odd
  schedule: every funday 09:00
"""
VERCEL = '{"crons": [{"path": "/api/digest", "schedule": "0 7 * * 1"}, {"schedule": "0 7 * * 1"}]}'
DKRON = json.dumps(
    [
        {
            "name": "expire-carts",
            "displayname": "Expire carts",
            "schedule": "@every 1m",
            "concurrency": "forbid",
            "retries": 2,
            "executor": "http",
            "executor_config": {
                "method": "POST",
                "url": "https://shop.example/expire",
                "headers": '["Content-Type: application/json"]',
                "body": "{}",
                "timeout": "30",
                "expectCode": "200,204",
            },
        },
        {
            "name": "nightly",
            "schedule": "0 30 2 * * *",
            "timezone": "Europe/Berlin",
            "executor": "shell",
            "executor_config": {"command": "/opt/nightly"},
        },
        {"name": "odd", "schedule": "@hourly", "executor": "http", "executor_config": {"url": "x"}},
    ]
)
CLOUD_SCHEDULER = json.dumps(
    [
        {
            "name": "projects/p/locations/l/jobs/export",
            "schedule": "0 3 * * *",
            "timeZone": "Asia/Tokyo",
            "state": "PAUSED",
            "attemptDeadline": "60s",
            "retryConfig": {"retryCount": 2, "minBackoffDuration": "5s"},
            "httpTarget": {
                "uri": "https://export.example/run",
                "httpMethod": "PUT",
                "headers": {"Content-Type": "application/json"},
                "body": "eyJmdWxsIjpmYWxzZX0=",
            },
        },
        {"name": "events", "schedule": "* * * * *", "pubsubTarget": {"topicName": "t"}},
    ]
)
EVENTBRIDGE = """
{"Rules": [{"Name": "weekly", "ScheduleExpression": "cron(0 8 ? * 2 *)", "State": "DISABLED"}]}
{"Rule": "weekly", "Targets": [{"Id": "1", "Arn": "arn:d", "Input": "{\\"full\\": true}",
  "HttpParameters": {"PathParameterValues": ["a b"]}}]}
{"ApiDestinations": [{"ApiDestinationArn": "arn:d", "HttpMethod": "PUT",
  "InvocationEndpoint": "https://invoice.example/*/run"}]}
{"Name": "lambda", "ScheduleExpression": "rate(5 minutes)", "Target": {"Arn": "arn:aws:lambda:f"},
 "FlexibleTimeWindow": {"Mode": "FLEXIBLE", "MaximumWindowInMinutes": 10}}
{"Schedules": [{"Name": "short", "Target": {"Arn": "arn:aws:lambda:f"}}]}
"""
TERRAFORM = """\
locals { zone = "Asia/Tokyo" }
resource "google_cloud_scheduler_job" "export" {
  name      = "export"
  schedule  = "0 3 * * *"
  time_zone = local.zone # where they are
  paused    = true
  http_target {
    http_method = "PUT"
    uri         = "https://export.example/run"
    body        = base64encode(jsonencode({ full = false }))
  }
  retry_config { retry_count = 2 }
}
resource "google_cloud_scheduler_job" "other" {
  name     = "other"
  schedule = "0 3 * * *"
  http_target { uri = google_cloud_run_service.other.url }
}
resource "aws_scheduler_schedule" "weekly" {
  name                = "weekly"
  schedule_expression = "cron(0 8 ? * 2 *)"
  flexible_time_window { mode = "OFF" }
  target { arn = aws_lambda_function.invoice.arn }
}
"""
HEALTHCHECKS = json.dumps(
    {
        "checks": [
            {
                "name": "Nightly Import",
                "slug": "nightly-import",
                "tags": "prod db",
                "schedule": "0 2 * * *",
                "tz": "Europe/Berlin",
                "grace": 600,
                "status": "paused",
                "ping_url": "https://hc-ping.com/803f680d-e89b-492b-82ef-2be7b774a92d",
            },
            {"name": "Read only", "unique_key": "a6c7b0a8a66bed0df66abfdab3c77736861703ee"},
        ]
    }
)
WORKFLOW = """\
name: Shop
on:
  schedule:
    - cron: "0 2 * * *"
    - {cron: "30 6 * * 1", timezone: Europe/Berlin}
  workflow_dispatch:
concurrency: shop
env:
  BASE: ${{ vars.SHOP_URL }}
jobs:
  call:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
      - run: echo starting
      - name: Bill
        if: github.event.schedule == '0 2 * * *' || github.event_name == 'workflow_dispatch'
        run: |
          curl -fsS -X POST "$BASE/bill?mode=${{ inputs.mode || 'full' }}" \\
            -H 'Authorization: Bearer ${{ secrets.CRON }}'
      - if: ${{ !(github.event.schedule != '30 6 * * 1') }}
        env: {WHAT: report}
        run: curl ${{ env.BASE }}/$WHAT
      - {if: failure(), uses: some/alert@v1}
  manual:
    if: github.event.inputs.task == 'all'
    steps: [{run: make}]
"""
