"""``tocsin doctor``: checks of a node's surroundings, which change nothing.

- ``examination``: runs all checks, in a running node or from its settings alone
- ``addresses``, ``database``, ``integrations``: the checks that are too costly or need a person;
  those that a node also runs by itself are in ``node.checks``
- ``local``: examines a node that is not running
"""
