"""When external secrets are read, and when their values change, in virtual time."""

import asyncio
from concurrent.futures import Future

import pytest

from tests.support.engine.engine_lab import play
from tocsin.domain.secrets.external_sources import SecretSource, parse_source_rules
from tocsin.domain.secrets.references import SecretNotReadYet, SecretUnavailable
from tocsin.services.secrets import external
from tocsin.services.secrets.external_readers import SourceError, SourceOutage


class Source:
    """A reader and its thread pool. A response shows the state of 100 ms before it arrives."""

    def __init__(self, **paths):
        self.paths, self.reads, self.error, self.latency = paths, [], None, 0.1
        rules = parse_source_rules("*=vault:kv")
        self.secrets = external.ExternalSecrets(rules, {"vault": self}, refresh=60, max_stale=600)
        self.secrets._sources["vault"].pool = self
        self.secrets.track(
            {
                ("n", f"{path}.{field}"): SecretSource.parse(f"vault:kv/data/{path}#{field}")
                for path, fields in paths.items()
                for field in fields
            }
        )

    def read(self, path, _roots):
        self.reads.append(path.removeprefix("kv/data/"))
        return dict(self.paths[self.reads[-1]])

    def submit(self, read, *arguments):
        done, result, error = Future(), read(*arguments), self.error
        done.set_running_or_notify_cancel()
        finish = (done.set_exception, error) if error else (done.set_result, result)
        asyncio.get_running_loop().call_later(self.latency, *finish)
        return done

    def value(self, name):
        return self.secrets.secrets["n", name].value


def filler(count):
    return {f"other{n}": {"key": "value"} for n in range(count)}


def test_a_path_is_read_once_for_all_its_fields():
    async def story():
        source = Source(aws={"id": "id-1", "key": "key-1"})
        await asyncio.sleep(61)
        assert source.reads == ["aws", "aws"]

    play(story)


@pytest.mark.parametrize("rotated_at", [30, 60.35, 60.45, 60.55, 60.65])
def test_the_halves_of_a_key_change_together_whenever_it_is_rotated(rotated_at):
    async def story():
        source = Source(id={"v": "half-1"}, **filler(8), key={"v": "half-1"})
        await asyncio.sleep(rotated_at)
        seen = set()
        source.secrets.changed.add(
            lambda: asyncio.get_running_loop().call_soon(
                lambda: seen.add((source.value("id.v"), source.value("key.v")))
            )
        )
        source.paths |= {"id": {"v": "half-2"}, "key": {"v": "half-2"}}
        await asyncio.sleep(65)
        assert seen == {("half-2", "half-2")}

    play(story)


def test_the_secret_of_a_due_job_is_read_before_400_others():
    async def story():
        source = Source(**filler(400), due={"key": "value"})
        assert source.secrets.is_loading([("n", "due.key")])
        await source.secrets.wait_while_loading([("n", "due.key")])
        assert source.value("due.key") == "value"
        assert len(source.reads) < 10

    play(story)


def test_after_a_start_runs_wait_two_minutes_for_a_source_that_is_down():
    async def story(error):
        source = Source(app={"key": "value"})
        source.error = error
        await source.secrets.wait_while_loading([("n", "app.key")])
        with pytest.raises(SecretUnavailable, match="the reason") as raised:
            await source.secrets.ensure_loaded([("n", "app.key")])
        assert raised.type is SecretUnavailable
        return round(
            asyncio.get_running_loop().time() - source.secrets.secrets["n", "app.key"].tracked_at
        )

    assert play(lambda: story(SourceOutage("the reason"))) in {120, 121}
    assert play(lambda: story(SourceError("the reason"))) == 0


@pytest.mark.parametrize(("latency", "error"), [(10, None), (0.1, SourceOutage("sealed"))])
def test_a_runner_is_asked_to_come_back_during_a_slow_or_failing_first_read(latency, error):
    async def story():
        source = Source(app={"key": "value"})
        source.latency, source.error = latency, error
        with pytest.raises(SecretNotReadYet):
            await source.secrets.ensure_loaded([("n", "app.key")])

    play(story)


def test_an_outage_keeps_the_value_for_a_time_and_the_last_value_until_a_deletion():
    async def story():
        source = Source(app={"key": "value"})
        await asyncio.sleep(1)
        secret, source.error = source.secrets.secrets["n", "app.key"], SourceOutage("sealed")
        await asyncio.sleep(590)
        assert (secret.value, secret.error) == ("value", "sealed")
        await asyncio.sleep(80)
        assert (secret.value, secret.last_value) == (None, "value")
        assert not source.secrets.is_loading([secret.key])
        source.error = SourceError("deleted")
        await asyncio.sleep(61)
        assert secret.last_value is None

    play(story)


def test_a_new_secret_is_read_at_once_and_the_others_keep_their_values():
    async def story():
        source = Source(app={"key": "value"})
        await asyncio.sleep(1)
        source.paths["new"] = {"key": "other"}
        sources = {
            ("n", f"{path}.key"): SecretSource.parse(f"vault:kv/data/{path}#key")
            for path in source.paths
        }
        source.secrets.track(sources)
        assert source.value("app.key") == "value"
        assert source.secrets.is_loading(sources)
        await asyncio.sleep(1)
        assert (source.value("new.key"), source.reads) == ("other", ["app", "new"])

    play(story)


def test_a_removed_field_has_no_value_until_it_is_back():
    async def story():
        source = Source(app={"key": "value"})
        secret = source.secrets.secrets["n", "app.key"]
        await asyncio.sleep(1)
        for fields, error in (({}, "the secret has no field key"), ({"key": "back"}, None)):
            source.paths["app"] = fields
            await asyncio.sleep(61)
            assert (secret.value, secret.error) == (fields.get("key"), error)

    play(story)
