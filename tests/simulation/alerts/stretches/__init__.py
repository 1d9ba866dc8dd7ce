"""Is every trouble heard? Random worlds of jobs, chains, monitors, hosts and teams, with an oracle.

A *stretch* lasts from a subject's first failed, missed or lost run to its next success. Each
stretch must be named to each of its subject's channels within the time that the manual gives,
unless it is forgiven, its cause covers it, or it is silenced or paused.

``scenario``, ``world``, ``host`` and ``people`` make a ``record``, with the application's ledger
and the messages, and none of Tocsin's state. The oracle reads only that: ``ledger`` finds the
stretches, ``promise`` says what each is owed, and ``oracle`` compares that with the messages.

The clock jumps between due times, so a message that is a few minutes late can pass unnoticed.
Tocsin itself never fails here, and neither does a channel.

    python -m tests.simulation.alerts 1 --count 30 --scenario stretches
"""
