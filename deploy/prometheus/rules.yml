# Alerts for Tocsin. They need nothing but the nodes' own /metrics, scraped as job "tocsin".
# The target labels `namespace` and `service` identify an installation. The Prometheus operator sets
# both; elsewhere, set one of them if this Prometheus scrapes several installations.
# Every selector starts with the job, where the Helm chart adds the labels of its release.

groups:
  - name: tocsin
    rules:
      - alert: TocsinNoNode
        expr: |-
          group by (namespace, service) (up{job="tocsin"})
            unless on (namespace, service) tocsin_lease_held{job="tocsin"} == 1
          or absent(up{job="tocsin"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No Tocsin node fires
          description: >-
            No node answers that holds a lease. What is due now runs late, or is skipped, as the
            misfire policy of each job says. Look at the nodes' logs and at the database.

      - alert: TocsinNodeDown
        expr: up{job="tocsin"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The other nodes have taken over its jobs. Look at its logs.

      - alert: TocsinNodeNotReady
        expr: tocsin_lease_held{job="tocsin"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is up and fires nothing"
          description: It cannot prove its lease. Its `/readyz` says which check fails.

      - alert: TocsinHeld
        expr: max by (namespace, service) (tocsin_restore_held{job="tocsin"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Tocsin is held after a restore
          description: It runs no jobs until an admin runs `tocsin database release`.

      - alert: TocsinStoreDown
        expr: tocsin_store_up{job="tocsin"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not reach the database"
          description: It fires nothing until the database answers. Look at the database, then at the network.

      - alert: TocsinNodeNotClaiming
        # In a replicated cluster only the leader does.
        expr: |-
          rate(tocsin_claim_duration_seconds_count{job="tocsin"}[2m]) == 0
            unless tocsin_cluster_leader{job="tocsin"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not look for due work"
          description: >-
            A node does so at least every half second (TOCSIN_POLL_INTERVAL), also where nothing
            is due. Its `/readyz` and its logs name the reason.

      - alert: TocsinFailureRatioHigh
        expr: |-
          sum by (namespace, service) (rate(tocsin_executions_total{job="tocsin", state="failed"}[10m]))
            / sum by (namespace, service) (rate(tocsin_executions_total{job="tocsin", state=~"succeeded|failed"}[10m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the executions fail"
          description: >-
            Retries included. `tocsin runs list --state failed` shows which; the panel
            "Attempts that failed" shows why.

      - alert: TocsinLatenessHigh
        expr: |-
          histogram_quantile(0.99,
            sum by (namespace, service, le) (rate(tocsin_lateness_seconds_bucket{job="tocsin"}[5m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One call in a hundred leaves {{ $value | humanizeDuration }} late or more"
          description: >-
            Compare "Calls under way" with `max_in_flight`, the CPU of the nodes
            (`process_cpu_seconds_total`), and how long claims and records take in the database.

      - alert: TocsinCapacityNear
        expr: |-
          max by (namespace, service, limit) (tocsin_capacity_used{job="tocsin"}
            / tocsin_capacity_limit{job="tocsin"}) > 0.8
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the limit on {{ $labels.limit }} is used"
          description: >-
            At the limit new jobs are refused. Delete jobs, or raise TOCSIN_MAX_JOBS or
            TOCSIN_MAX_DEFINITION_BYTES.

      # A heavy request that is refused affects only its sender.
      - alert: TocsinRefusesForCapacity
        expr: sum by (namespace, service, limit) (increase(tocsin_capacity_rejections_total{job="tocsin",limit!~"memory|time"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "Requests are refused: the limit on {{ $labels.limit }} is reached"
          description: Delete jobs, or raise the limit; with `disk`, make room for the database.

      - alert: TocsinComponentProblem
        expr: max by (namespace, service, kind) (tocsin_component_problems{job="tocsin"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Components with the problem {{ $labels.kind }}: {{ $value }}"
          description: "`tocsin status` names each, with its cause and the remedy."

      - alert: TocsinChannelFails
        expr: max by (namespace, service) (tocsin_channels_failing{job="tocsin"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Channels that could not be told of an incident: {{ $value }}"
          description: >-
            The last message to each did not arrive, and Tocsin tries again. `tocsin channels list
            --json` shows which: those with an `error`.

      - alert: TocsinIncidentNotDelivered
        expr: |-
          max by (namespace, service) (tocsin_incidents_open{job="tocsin"}) > 0
            and max by (namespace, service) (tocsin_channels_failing{job="tocsin"}) > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: Incidents are open, and not everybody who should hear of them does
          description: >-
            `tocsin incidents list` shows them. Tell people yourself, then mend the channels that have
            an `error` in `tocsin channels list --json`.

      - alert: TocsinAlertsUndeliverable
        expr: max by (namespace, service) (tocsin_incidents_undeliverable{job="tocsin"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Open incidents without a working alert channel: {{ $value }}"
          description: Nobody is notified of them. `tocsin status` shows why.

  # Silent where the nodes share a database.
  - name: tocsin-replication
    rules:
      - alert: TocsinNoLeader
        expr: max by (namespace, service) (tocsin_cluster_has_leader{job="tocsin"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "No Tocsin node leads"
          description: >-
            Nothing fires and no write succeeds until a majority of the nodes reach each other.
            `tocsin cluster status` says which are missing.

      - alert: TocsinMultipleLeaders
        expr: sum by (namespace, service) (tocsin_cluster_leader{job="tocsin"}) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} Tocsin nodes lead at the same time"
          description: >-
            Jobs fire more than once, and each leader has writes that the others lack. Stop the
            leader that the majority does not follow, back up its file, and start it with an empty
            disk. If these are separate clusters, give their targets different `service` labels.

      - alert: TocsinCopyUnhealthy
        expr: |-
          max by (namespace, service, copy) (tocsin_copy_healthy{job="tocsin"}
            and on (namespace, service, instance) tocsin_cluster_leader{job="tocsin"} == 1) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The copy of {{ $labels.copy }} is down, behind or slow"
          description: >-
            The loss of another node may stop the cluster. `tocsin cluster status` says what is
            wrong; `tocsin cluster leave` takes out a node that is gone for good.

      - alert: TocsinCopyLags
        expr: |-
          max by (namespace, service, copy) (tocsin_copy_lag_seconds{job="tocsin"}
            and tocsin_copy_healthy{job="tocsin"} == 1) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The copy of {{ $labels.copy }} is {{ $value | humanizeDuration }} behind"
          description: >-
            It must catch up before it can take over. Look at its disk and its CPU.

      - alert: TocsinElectionsFrequent
        expr: max by (namespace, service) (delta(tocsin_cluster_term{job="tocsin"}[15m])) > 6
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader changes again and again"
          description: >-
            Calls are late after each change. Look for nodes that restart and for a slow disk or
            network, or raise TOCSIN_LEADER_TIMEOUT and TOCSIN_LEASE_TTL together.

      - alert: TocsinCommitsSlow
        expr: |-
          histogram_quantile(0.99,
            sum by (namespace, service, le) (rate(tocsin_cluster_commit_duration_seconds_bucket{job="tocsin"}[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "One commit in a hundred takes {{ $value | humanizeDuration }} or more"
          description: >-
            Each waits for the disks of a majority. Look at these, and at the network.

      - alert: TocsinLogNearQuota
        expr: |-
          max by (namespace, service) (tocsin_cluster_log_bytes{job="tocsin"}
            / tocsin_cluster_log_quota_bytes{job="tocsin"}) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The log takes {{ $value | humanizePercentage }} of its quota"
          description: >-
            At the quota writes wait or are refused. Raise TOCSIN_ETCD_QUOTA on every node.
