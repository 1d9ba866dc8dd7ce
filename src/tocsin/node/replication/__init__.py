"""A node in a replicated cluster.

- start: startup and shutdown order
- participant: leadership changes and peer calls
- directory: state directory, address and etcd settings
- joining: founding or joining a cluster
- members: admitting and removing nodes
- divergence: detecting rolled-back etcd members
- health: detecting a slow leader
- compaction: trimming the log
- routing: serving or forwarding user requests
- peer_api: requests from other nodes
- snapshots: snapshot and master key transfer
- servers: the placeholder API during startup
"""
