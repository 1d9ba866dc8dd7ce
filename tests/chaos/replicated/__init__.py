"""Three nodes with their members of etcd, harmed under load. See docs/internals/testing.md.

Nodes, bridge and receiver run in network namespaces, and each disk is a tmpfs, so most scenarios
need root. Each scenario starts its own cluster.
"""
