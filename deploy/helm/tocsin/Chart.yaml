apiVersion: v2
name: tocsin
description: A job scheduler that calls HTTP endpoints on time, and keeps what happened.
type: application
# Both follow the version of Tocsin: a chart and its image are released together.
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [scheduler, cron, webhook, monitoring]
