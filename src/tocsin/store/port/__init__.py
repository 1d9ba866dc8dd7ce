"""The interface that every store implements.

A store contains no scheduling logic. If a decision depends on rows that must be read in a
transaction (which timers are due, whether the job is already running), the store calls a domain
function inside the transaction, often one that the caller passes. That function must not block or
read anything but its arguments.

Every method is one transaction. When a method returns, its changes are durable. When it raises,
nothing was changed, except that after ``StoreUnavailable`` the outcome of a commit may be unknown.
All instants are milliseconds since the epoch, UTC, and come from the caller; only leases use the
database's clock, if there is one (``time``).
"""

from typing import Protocol

from tocsin.domain.jobs.lifecycle import JobView, NewJob
from tocsin.store.port.access import AccessStore, AuditQuery, AuditStore, KeyCount, KeyReader
from tocsin.store.port.alerts import AlertStore, DeliveryStore, JobAlertStore
from tocsin.store.port.attention import AttentionStore
from tocsin.store.port.backfills import BackfillReader, BackfillStore
from tocsin.store.port.claims import (
    OVERDUE_AFTER,
    CancelCheck,
    Claim,
    ClaimRequest,
    ClaimResult,
    ClaimScope,
    ClaimStore,
    Planner,
    RecordResult,
    newest_work_quota,
)
from tocsin.store.port.components import ComponentStore
from tocsin.store.port.deferred import DeferredStore
from tocsin.store.port.dependencies import ChildReader, DependencyStore
from tocsin.store.port.documents import DocumentStore
from tocsin.store.port.executions import (
    AdmissionCheck,
    BucketCount,
    BucketSample,
    CancellationStore,
    ExecutionQuery,
    ExecutionStore,
)
from tocsin.store.port.hooks import HookStore
from tocsin.store.port.idempotency_keys import IdempotentRequest
from tocsin.store.port.jobs import (
    CreateOutcome,
    JobBatch,
    JobQuery,
    JobSort,
    JobStore,
    RewindPlanner,
    RewindResult,
    ScheduledJobList,
    StorageLimits,
    StorageUsage,
)
from tocsin.store.port.maintenance import MaintenanceStore, MetadataReader, Stats
from tocsin.store.port.monitors import MonitorDefinitionStore, MonitorStore
from tocsin.store.port.nodes import Node, NodeReader, NodeStore, Rescuer
from tocsin.store.port.numbers import NumberStore
from tocsin.store.port.operations import OperationStore
from tocsin.store.port.outbox import OutboxStore
from tocsin.store.port.page import Cursor, Page
from tocsin.store.port.people import PeopleStore
from tocsin.store.port.periods import PeriodStore
from tocsin.store.port.pools import PoolStore
from tocsin.store.port.reliability import ReliabilityStore
from tocsin.store.port.restores import RestoreStore
from tocsin.store.port.runners import RunnerDeletionStore, RunnerReader, RunnerStore
from tocsin.store.port.search import SearchStore
from tocsin.store.port.secrets import SecretStore, StoredSecret
from tocsin.store.port.sign_in_attempts import SignInAttemptStore
from tocsin.store.port.sources import SourceStore

__all__ = [
    "OVERDUE_AFTER",
    "AccessStore",
    "AdmissionCheck",
    "AlertStore",
    "AttentionStore",
    "AuditQuery",
    "AuditStore",
    "BackfillReader",
    "BackfillStore",
    "BucketCount",
    "BucketSample",
    "CancelCheck",
    "CancellationStore",
    "ChildReader",
    "Claim",
    "ClaimRequest",
    "ClaimResult",
    "ClaimScope",
    "ClaimStore",
    "ComponentStore",
    "CreateOutcome",
    "Cursor",
    "DeferredStore",
    "DeliveryStore",
    "DependencyStore",
    "DocumentStore",
    "ExecutionQuery",
    "ExecutionStore",
    "HookStore",
    "IdempotentRequest",
    "JobAlertStore",
    "JobBatch",
    "JobQuery",
    "JobSort",
    "JobStore",
    "JobView",
    "KeyCount",
    "KeyReader",
    "MaintenanceStore",
    "MetadataReader",
    "MonitorDefinitionStore",
    "MonitorStore",
    "NewJob",
    "Node",
    "NodeReader",
    "NodeStore",
    "NumberStore",
    "OutboxStore",
    "Page",
    "PeriodStore",
    "Planner",
    "PoolStore",
    "RecordResult",
    "ReliabilityStore",
    "Rescuer",
    "RestoreStore",
    "RewindPlanner",
    "RewindResult",
    "RunnerDeletionStore",
    "RunnerReader",
    "RunnerStore",
    "ScheduledJobList",
    "SearchStore",
    "SecretStore",
    "SourceStore",
    "Stats",
    "StorageLimits",
    "StorageUsage",
    "Store",
    "StoredSecret",
    "newest_work_quota",
]


class Store(
    JobStore,
    ExecutionStore,
    HookStore,
    BackfillStore,
    PeriodStore,
    ClaimStore,
    DeferredStore,
    DependencyStore,
    OperationStore,
    NodeStore,
    MonitorStore,
    SourceStore,
    AlertStore,
    AttentionStore,
    ComponentStore,
    NumberStore,
    OutboxStore,
    DocumentStore,
    PoolStore,
    RunnerStore,
    SecretStore,
    SearchStore,
    AccessStore,
    PeopleStore,
    SignInAttemptStore,
    MaintenanceStore,
    ReliabilityStore,
    RestoreStore,
    Protocol,
):
    """The complete storage interface, combining the protocols of this package.

    A method's ``audit`` entries are written in the same transaction as the change they describe,
    and only if that change is made.
    """

    async def open(self) -> None:
        """Connect to the database and check its schema version.

        Raises ``SchemaMismatch`` for another version (see ``tocsin migrate``), ``StoreCorrupt`` if
        the database is damaged, and ``StoreUnavailable`` if it cannot be reached.
        """

    async def close(self) -> None:
        """Close files and connections; safe to call twice."""
