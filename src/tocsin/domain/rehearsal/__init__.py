"""Rehearsals: simulations of how job changes affect future fire times.

``rehearse`` compares jobs before and after a change. ``simulate_outage`` simulates an outage.
"""

from tocsin.domain.rehearsal.finding import Finding, Kind
from tocsin.domain.rehearsal.outage import MissedFires, SimulatedOutage, simulate_outage
from tocsin.domain.rehearsal.rehearsal import BURST_THRESHOLD, ProposedChange, Rehearsal, rehearse

__all__ = [
    "BURST_THRESHOLD",
    "Finding",
    "Kind",
    "MissedFires",
    "ProposedChange",
    "Rehearsal",
    "SimulatedOutage",
    "rehearse",
    "simulate_outage",
]
