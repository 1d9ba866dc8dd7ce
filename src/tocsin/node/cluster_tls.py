"""Whether a replicated node may run without TLS, and what it says about that.

Without TLS, whoever reaches a node's ports is trusted like another node. So beyond loopback:

- A new cluster needs certificates, or ``cluster_tls=off``.
- An existing cluster starts and admits nodes without either. Turning TLS on takes a rebuild, so a
  refusal would stop a rolling upgrade, or the replacement of a lost machine.
- The log and ``tocsin doctor`` say that TLS is missing. That needs attention unless it is ``off``.
"""

from tocsin.cluster.addresses import Address
from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import InvalidInput
from tocsin.node.settings import Settings


def is_unprotected(settings: Settings, address: Address) -> bool:
    """Whether other machines can reach a node's cluster ports without a certificate."""
    return settings.cluster_certificates is None and not address.is_loopback


def lacks_tls_choice(settings: Settings, address: Address) -> bool:
    """Whether a node is unprotected although its operator has not asked for that."""
    return is_unprotected(settings, address) and settings.cluster_tls is None


def new_cluster_error(address: Address) -> InvalidInput:
    """Build the error with which a node refuses to begin a cluster that lacks that choice."""
    return InvalidInput.of(
        "cluster_tls",
        f"is needed for a new cluster, because without TLS {_describe_risk(address)}; give the "
        "folder that `tocsin cluster certs` makes, or --cluster-tls off if a firewall protects "
        "the cluster's ports or this node is to join a cluster without TLS",
    )


def no_tls_finding(address: Address) -> Finding:
    """Describe an unprotected node, for the log and for ``tocsin doctor``."""
    return Finding(
        code="no_tls",
        problem=f"the cluster has no TLS, so {_describe_risk(address)}",
        remedy="run `tocsin cluster certs`, and start or rebuild the cluster with --cluster-tls; "
        "if a firewall protects its ports, set --cluster-tls off",
    )


def _describe_risk(address: Address) -> str:
    return f"whoever reaches {address} can read and change everything"
