"""Prometheus' own promtool evaluates the alert rules for two installations side by side."""

import json
import subprocess

import pytest
import yaml

from tests.project.deploy.deploy_files import ROOT
from tests.project.deploy.helm import ALL, render

RULES = yaml.safe_load((ROOT / "deploy/prometheus/rules.yml").read_text())

# A series is its first value and its increase per minute.
HEALTHY = {
    "up{}": (1, 0),
    "tocsin_lease_held{}": (1, 0),
    "tocsin_store_up{}": (1, 0),
    "tocsin_claim_duration_seconds_count{}": (0, 120),
    'tocsin_executions_total{state="succeeded"}': (0, 1_000),
    'tocsin_executions_total{state="failed"}': (0, 0),
    **{
        f'tocsin_{name}_seconds_bucket{{le="{bound}"}}': (0, 1_000)
        for name in ("lateness", "cluster_commit_duration")
        for bound in ("0.1", "10", "+Inf")
    },
    'tocsin_capacity_used{limit="jobs"}': (1, 0),
    'tocsin_capacity_limit{limit="jobs"}': (10, 0),
    "tocsin_incidents_open{}": (1, 0),
    "tocsin_channels_failing{}": (0, 0),
    "tocsin_cluster_leader{}": (1, 0),
    "tocsin_cluster_has_leader{}": (1, 0),
    "tocsin_cluster_term{}": (1, 0),
    'tocsin_copy_healthy{copy="n2"}': (1, 0),
    "tocsin_cluster_log_quota_bytes{}": (10, 0),
}

# The ratios stay below their thresholds if they are averaged with a healthy installation.
FAULTS = {
    "": {},
    "NoNode NodeDown": dict.fromkeys(HEALTHY) | {"up{}": (0, 0)},
    "NoNode NodeNotReady": {"tocsin_lease_held{}": (0, 0)},
    "Held": {"tocsin_restore_held{}": (1, 0)},
    "StoreDown": {"tocsin_store_up{}": (0, 0)},
    "NodeNotClaiming": {"tocsin_claim_duration_seconds_count{}": (5, 0)},
    "FailureRatioHigh": {'tocsin_executions_total{state="failed"}': (0, 150)},
    "LatenessHigh": {'tocsin_lateness_seconds_bucket{le="0.1"}': (0, 985)},
    "CapacityNear": {'tocsin_capacity_used{limit="jobs"}': (9, 0)},
    "RefusesForCapacity": {'tocsin_capacity_rejections_total{limit="jobs"}': (0, 1)},
    "ComponentProblem": {'tocsin_component_problems{kind="runner_offline"}': (1, 0)},
    "ChannelFails": {"tocsin_channels_failing{}": (1, 0), "tocsin_incidents_open{}": (0, 0)},
    "ChannelFails IncidentNotDelivered": {"tocsin_channels_failing{}": (1, 0)},
    "AlertsUndeliverable": {"tocsin_incidents_undeliverable{}": (1, 0)},
    "NoLeader": {"tocsin_cluster_has_leader{}": (0, 0)},
    "MultipleLeaders": {'tocsin_cluster_leader{pod="other"}': (1, 0)},
    "CopyUnhealthy": {'tocsin_copy_healthy{copy="n2"}': (0, 0)},
    "CopyLags": {'tocsin_copy_lag_seconds{copy="n2"}': (8, 0)},
    "ElectionsFrequent": {"tocsin_cluster_term{}": (1, 1)},
    "CommitsSlow": {'tocsin_cluster_commit_duration_seconds_bucket{le="0.1"}': (0, 985)},
    "LogNearQuota": {"tocsin_cluster_log_bytes{}": (9, 0)},
}

PROD = 'namespace="default",service="prod-tocsin",'
STAGING = 'namespace="default",service="staging-tocsin",'
OTHER_TEAM = 'namespace="other",service="prod-tocsin",'


def case(installations, firing, where=PROD):
    """Expect exactly these alerts after 20 minutes, all with the labels of one installation."""
    return {
        "interval": "1m",
        "input_series": [
            {
                "series": name.replace("{", f'{{job="tocsin",instance="n1",{labels}'),
                "values": f"{values[0]}+{values[1]}x20",
            }
            for labels, fault in installations.items()
            for name, values in (HEALTHY | fault).items()
            if values
        ],
        "promql_expr_test": [
            {
                "expr": 'count by (alertname, namespace, service) (ALERTS{alertstate="firing"})',
                "eval_time": "20m",
                "exp_samples": [
                    {"labels": f'{{{where}alertname="Tocsin{name}"}}', "value": 1}
                    for name in firing.split()
                ],
            }
        ],
    }


@pytest.fixture
def promtool(tmp_path):
    def run(rules, cases):
        (tmp_path / "rules.yml").write_text(yaml.safe_dump(rules))
        (tmp_path / "test.yml").write_text(
            json.dumps({"rule_files": ["rules.yml"], "tests": cases})
        )
        for command in ("check rules --lint-fatal rules.yml", "test rules test.yml"):
            subprocess.run(["promtool", *command.split()], cwd=tmp_path, check=True)

    return run


def test_every_alert_has_a_case():
    alerts = [rule["alert"] for group in RULES["groups"] for rule in group["rules"]]
    assert {f"Tocsin{name}" for names in FAULTS for name in names.split()} == set(alerts)


@pytest.mark.needs("promtool")
def test_a_healthy_installation_neither_hides_nor_shares_an_alert(promtool):
    cases = [case({PROD: FAULTS[names], STAGING: {}, OTHER_TEAM: {}}, names) for names in FAULTS]
    promtool(RULES, cases)


@pytest.mark.needs("promtool")
def test_a_single_installation_needs_no_labels(promtool):
    cases = [case({"": FAULTS[names]}, names, where="") for names in FAULTS]
    promtool(RULES, [*cases, case({}, "NoNode", where="")])


@pytest.mark.needs("promtool", "helm")
def test_the_chart_alerts_for_its_own_release_even_if_the_targets_disappear(promtool):
    rules = render(ALL, release="prod")["PrometheusRule"]["spec"]
    cases = [
        case(dict.fromkeys((PROD, STAGING, OTHER_TEAM), FAULTS[names]), names) for names in FAULTS
    ]
    promtool(rules, [*cases, case({STAGING: {}}, "NoNode")])
