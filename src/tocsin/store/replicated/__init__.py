"""The replicated store: a SQLite file per node, synchronized by a log of row changes.

- ``store``: the ``Store`` implementation; forwards engine writes to the leader
- ``replica``: the node lifecycle (restore, follow, lead)
- ``follower``, ``leader``: the loop of each role
- ``status``, ``roster``: the state of this node and of its peers
- ``election``: elections, terms and fenced appends
- ``decisions``: divergence detection and log trimming
- ``writer``: group commit
- ``log``: the entry format and ordered reads
- ``replica_file``, ``readers``: writing and reading the file
- ``checksum_schedule``, ``checksum``: scheduling and computing content hashes
- ``session``: SQLite's session extension
"""
