"""Checks of the other nodes: their versions, and the members and TLS of a replicated cluster."""

from collections import defaultdict

from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.instant import Millis
from tocsin.node import cluster_tls
from tocsin.node.settings import Settings
from tocsin.store.port import NodeReader
from tocsin.store.port.replication import ReplicationOverview


async def check_versions(store: NodeReader, now: Millis) -> CheckResult:
    """Name the running nodes by version, unless all have the same."""
    names = defaultdict[str, set[str]](set)
    for node in await store.nodes():
        if node.lease_until >= now:
            names[node.version].add(node.name)
    if len(names) < 2:
        return CheckResult(detail="".join(f"all nodes run {version}" for version in names))
    groups = (f"{version} on {', '.join(sorted(names[version]))}" for version in sorted(names))
    problem = f"the nodes run different versions: {'; '.join(groups)}"
    remedy = "upgrade the older ones, one after the other"
    return CheckResult(findings=[Finding(code="version", problem=problem, remedy=remedy)])


def check_replication(seen: ReplicationOverview) -> CheckResult:
    """Report a bare majority, and each node that is silent or impaired.

    A node that was stopped is only named: it becomes a component's problem if it stays away.
    """
    findings = []
    if risk := seen.majority_risk:
        absent = ", ".join(copy.name for copy in seen.absent_voters)
        remedy = f"start {absent} before you stop another node"
        findings.append(Finding(code="majority", problem=risk, remedy=remedy))
    elif len(seen.voters) == 2:
        problem = "the cluster has two nodes, so one stop halts all jobs"
        findings.append(Finding(code="majority", problem=problem, remedy="add a third node"))
    for copy in seen.copies:
        trouble = "it does not respond" if copy.role == "silent" else copy.problem or copy.degraded
        if trouble and copy.role != "stopped" and not (risk and copy in seen.absent_voters):
            remedy = f"look at the machine and the log of {copy.name}"
            findings.append(
                Finding(code="member", problem=f"{copy.name}: {trouble}", remedy=remedy)
            )
    leader = [f"{seen.leader} leads"] if seen.leader else []
    return CheckResult(findings=findings, detail="; ".join([*leader, *seen.problems]))


def check_tls(settings: Settings) -> list[CheckResult]:
    """Return a result if this is a replicated node whose ports TLS does not protect."""
    address = _find_own_address(settings) if settings.replicated else None
    if address is None or not cluster_tls.is_unprotected(settings, address):
        return []
    if cluster_tls.lacks_tls_choice(settings, address):
        return [CheckResult(findings=[cluster_tls.no_tls_finding(address)])]
    return [CheckResult(detail="TLS is off, so only your firewall protects the cluster's ports")]


def _find_own_address(settings: Settings) -> Address | None:
    """Return ``None`` for a node that discovers its address, if it has none on record."""
    from tocsin.node.replication.directory import NodeDirectory  # gRPC is slow to import

    if listed := PeerDiscovery.parse(settings.cluster).listed:
        return listed[settings.node_name]
    try:
        return Address.parse(
            settings.cluster_address or NodeDirectory(settings.database).metadata["cluster_address"]
        )
    except KeyError, OSError, ValueError:
        return None
