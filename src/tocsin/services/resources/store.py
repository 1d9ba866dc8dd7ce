"""The store of the services that save resources, and the base of those that stand in for it."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Coroutine
from operator import methodcaller
from typing import Any, Concatenate, Protocol

from tocsin.domain.instant import Millis
from tocsin.domain.periods.reader import PeriodReader
from tocsin.services.common.documents import ConfigurationStore
from tocsin.store.port import (
    BackfillReader,
    CancellationStore,
    ChildReader,
    DeliveryStore,
    JobAlertStore,
    JobStore,
    KeyReader,
    MetadataReader,
    MonitorDefinitionStore,
    PoolStore,
    RunnerDeletionStore,
    RunnerReader,
    SecretStore,
)
from tocsin.store.port.periods import PeriodReaderStore

type _Method[**P, T] = Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]


class ResourceStore(
    BackfillReader,
    ConfigurationStore,
    CancellationStore,
    ChildReader,
    DeliveryStore,
    JobAlertStore,
    JobStore,
    KeyReader,
    MetadataReader,
    MonitorDefinitionStore,
    PeriodReaderStore,
    PoolStore,
    RunnerDeletionStore,
    RunnerReader,
    SecretStore,
    Protocol,
):
    """What the services that save and delete resources need, from the store or from a draft."""


type StoreCall[T] = Callable[[ResourceStore], Awaitable[T]]
"""A method with its arguments. It can be pickled."""


def _read[**P, T](method: _Method[P, T]) -> _Method[P, T]:
    async def call(proxy: StoreProxy, /, *arguments: P.args, **options: P.kwargs) -> T:
        bound: StoreCall[T] = methodcaller(method.__name__, *arguments, **options)
        return await proxy.read(bound)

    return call


def _write[**P, T](method: _Method[P, T]) -> _Method[P, T]:
    async def call(proxy: StoreProxy, /, *arguments: P.args, **options: P.kwargs) -> T:
        bound: StoreCall[T] = methodcaller(method.__name__, *arguments, **options)
        return await proxy.write(bound)

    return call


class StoreProxy(ABC):
    """A ``ResourceStore`` that passes each call to ``read`` or ``write``."""

    @abstractmethod
    async def read[T](self, call: StoreCall[T]) -> T:
        """Make a call that changes no definition."""

    @abstractmethod
    async def write[T](self, call: StoreCall[T]) -> T:
        """Make any other call."""

    async def read_periods[T](self, read: Callable[[PeriodReader], T], *, now: Millis) -> T:
        """Pass on a function that can be pickled."""
        bound: StoreCall[T] = methodcaller("read_periods", read, now=now)
        return await self.read(bound)

    count_generations_below = _read(ResourceStore.count_generations_below)
    count_monitors = _read(ResourceStore.count_monitors)
    failing_channels = _read(ResourceStore.failing_channels)
    find_by_ping_ids = _read(ResourceStore.find_by_ping_ids)
    find_by_scheduler_id = _read(ResourceStore.find_by_scheduler_id)
    find_by_slug = _read(ResourceStore.find_by_slug)
    find_finished_jobs = _read(ResourceStore.find_finished_jobs)
    find_jobs = _read(ResourceStore.find_jobs)
    find_monitor = _read(ResourceStore.find_monitor)
    find_request = _read(ResourceStore.find_request)
    find_runners = _read(ResourceStore.find_runners)
    find_users = _read(ResourceStore.find_users)
    finish_batch = _read(ResourceStore.finish_batch)
    get_backfills = _read(ResourceStore.get_backfills)
    get_document = _read(ResourceStore.get_document)
    get_job = _read(ResourceStore.get_job)
    get_job_states = _read(ResourceStore.get_job_states)
    get_job_views = _read(ResourceStore.get_job_views)
    get_jobs = _read(ResourceStore.get_jobs)
    get_metadata = _read(ResourceStore.get_metadata)
    index_documents = _read(ResourceStore.index_documents)
    last_deliveries = _read(ResourceStore.last_deliveries)
    last_planned_fire = _read(ResourceStore.last_planned_fire)
    list_actions = _read(ResourceStore.list_actions)
    list_audit = _read(ResourceStore.list_audit)
    list_backfills = _read(ResourceStore.list_backfills)
    list_children = _read(ResourceStore.list_children)
    list_deliveries = _read(ResourceStore.list_deliveries)
    list_documents = _read(ResourceStore.list_documents)
    list_handled_jobs = _read(ResourceStore.list_handled_jobs)
    list_ended_pauses = _read(ResourceStore.list_ended_pauses)
    list_followers = _read(ResourceStore.list_followers)
    count_jobs_by_health = _read(ResourceStore.count_jobs_by_health)
    get_job_conditions = _read(ResourceStore.get_job_conditions)
    list_jobs = _read(ResourceStore.list_jobs)
    list_keys = _read(ResourceStore.list_keys)
    list_monitors = _read(ResourceStore.list_monitors)
    list_pauses = _read(ResourceStore.list_pauses)
    list_reports = _read(ResourceStore.list_reports)
    list_runners = _read(ResourceStore.list_runners)
    list_scheduled_jobs = _read(ResourceStore.list_scheduled_jobs)
    list_secrets = _read(ResourceStore.list_secrets)
    list_transitions = _read(ResourceStore.list_transitions)
    list_waiting_children = _read(ResourceStore.list_waiting_children)
    load_report_body = _read(ResourceStore.load_report_body)
    measure_documents = _read(ResourceStore.measure_documents)
    measure_jobs = _read(ResourceStore.measure_jobs)
    nodes = _read(ResourceStore.nodes)
    pool_entries = _read(ResourceStore.pool_entries)
    pool_usage = _read(ResourceStore.pool_usage)
    pool_wait = _read(ResourceStore.pool_wait)
    resolve_jobs = _read(ResourceStore.resolve_jobs)
    secrets_fingerprint = _read(ResourceStore.secrets_fingerprint)
    storage_usage = _read(ResourceStore.storage_usage)
    stored_format = _read(ResourceStore.stored_format)

    add_audit = _write(ResourceStore.add_audit)
    add_delivery = _write(ResourceStore.add_delivery)
    add_monitor = _write(ResourceStore.add_monitor)
    cancel_executions = _write(ResourceStore.cancel_executions)
    change_job = _write(ResourceStore.change_job)
    change_jobs = _write(ResourceStore.change_jobs)
    change_monitor = _write(ResourceStore.change_monitor)
    change_monitors = _write(ResourceStore.change_monitors)
    continue_change = _write(ResourceStore.continue_change)
    create_job_batches = _write(ResourceStore.create_job_batches)
    create_jobs = _write(ResourceStore.create_jobs)
    delete_document = _write(ResourceStore.delete_document)
    delete_monitor = _write(ResourceStore.delete_monitor)
    delete_runner = _write(ResourceStore.delete_runner)
    delete_secret = _write(ResourceStore.delete_secret)
    purge_pool = _write(ResourceStore.purge_pool)
    put_document = _write(ResourceStore.put_document)
    put_secret = _write(ResourceStore.put_secret)
    rewind = _write(ResourceStore.rewind)
    set_job_aside = _write(ResourceStore.set_job_aside)
    set_pool_paused = _write(ResourceStore.set_pool_paused)
    add_paused_pool = _write(ResourceStore.add_paused_pool)
