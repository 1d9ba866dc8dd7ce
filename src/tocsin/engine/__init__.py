"""The scheduling engine: loops that claim due executions, run them and record the results.

A node works under a *lease*, which it renews every second. Each lease has an *incarnation*, a
random id that the store checks in the node's writes. If a lease expires, another node *revokes* it
and *rescues* its claims. The *buffer* holds the node's claims until their results are stored. A
*slot* is the right to make one concurrent call, and a *lane* is the share of the slots that one
origin gets. The store knows only a fixed set of *lane numbers*, which several origins may share.

A *fire* is one scheduled run of a job, and a job's *timer* is the stored time of its next fire.
Most runs are claimed *ahead*, up to the *horizon* (a second) before they are due. An *exact* job,
such as one that has a pool or parents, is claimed only when it can start. A node's
*heartbeat* renews its lease, and is unrelated to the heartbeat of a run. Everything that a node
does regularly besides claiming, calling and recording is a task in ``maintenance/tasks``.
``EngineCore`` builds the other parts, and ``Engine`` starts and stops them all.

For example, a job is due at 12:00:00. About a second earlier, ``PrefetchLoop`` (``claim_loops``)
claims its run through ``Claimer``. An exact job would be claimed by ``DueClaimLoop``, at 12:00:00.
``Dispatcher`` holds the claim until it is due, and ``LaneScheduler`` gives it a slot.
``CallRunner`` makes the call, and ``settle_attempt`` decides between success, retry and failure.
``Recorder`` stores that result with many others in one transaction, and only then does the claim
leave the buffer.

What must stay true:

- A node that cannot prove its lease starts no call.
- Memory is bounded. A hanging target blocks only its lane, and the excess waits in the database.
- A node regularly rereads its own claims (``claim_recovery``), because a claim may have committed
  although its acknowledgement was lost.
- A deferred attempt is stored before its call, and its execution stays ``claimed`` without a node.
  A worker can therefore report at once, and the attempt survives the node's death.
- Exact jobs have their own claim loop and a sixteenth of the slots, so they do not wait behind
  large batches.
- An idle node (``idleness``) only renews its lease and polls for maintenance work. Code that makes
  a run due must therefore publish an event, or the run can start a second late.
- Steps grow with the sustained load (``pace``), up to 25 ms, because a wakeup or a commit costs as
  much as many runs.
- Overload stays with the namespaces that cause it. ``Backlog`` finds them in samples of the overdue
  work, and calls them *behind*. ``FairClaimLoop`` then claims for the others, whose calls and
  results are *favoured*: they go first, in reserved slots. No index has the namespace, since every
  fire would pay for it. Each such claim therefore resumes where the last one ended, and what it
  misses waits in the backlog.
- With several namespaces, claims are short, because each waits for the others'. With a single
  writer they also overtake queued writes, unless they work off a backlog.
"""
