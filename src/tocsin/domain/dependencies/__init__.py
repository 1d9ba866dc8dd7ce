"""Dependencies: a job's runs wait for its parents, which are other jobs or monitors.

``model`` has the stored values, ``pairing`` decides which period of a parent a run needs, ``waits``
what becomes of a waiting run, and ``graph`` what follows from the links between jobs.
"""
