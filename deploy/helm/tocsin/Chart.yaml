apiVersion: v2
name: tocsin
description: A job scheduler and cron monitor that calls URLs, runs commands and alerts you to failures.
type: application
# Both follow the version of Tocsin: a chart and its image are released together.
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.30.0-0"
keywords: [scheduler, cron, webhook, monitoring]
