"""The saved key of a user who starts several databases at one address, one after the other."""

import stat
from contextlib import closing, contextmanager

import pytest

from tests.support.processes.first_start import NO_KEY, Plain
from tests.support.processes.process import Tocsin, clean_environment, free_port, run_tocsin

pytestmark = pytest.mark.slow


class User:
    def __init__(self, home):
        self.home = home
        self.port = free_port()
        self.config = {"XDG_CONFIG_HOME": str(home / "config")}

    @contextmanager
    def serving(self, directory, kind=Plain):
        (self.home / directory).mkdir(exist_ok=True)
        options = ["--port", str(self.port)]
        with closing(
            kind(self.home / directory, env=NO_KEY | self.config, options=options)
        ) as node:
            yield node.start()

    def start_and_stop(self, *directories):
        for directory in directories:
            with self.serving(directory):
                pass

    def run(self, *words):
        env = self.config | {"TOCSIN_SERVER": f"127.0.0.1:{self.port}"}
        return run_tocsin(*words, env=clean_environment(env))


@pytest.fixture
def user(tmp_path):
    return User(tmp_path)


def test_the_command_has_the_key_of_whichever_database_runs(user):
    user.start_and_stop("first", "second", "third")
    for directory in ("first", "third", "second", "first"):
        with user.serving(directory):
            assert "first-admin" in user.run("whoami").stdout, directory
    files = (user.home / "config" / "tocsin").iterdir()
    assert {stat.S_IMODE(file.stat().st_mode) for file in files} == {0o600}


@pytest.mark.parametrize(
    ("kind", "moves"),
    [
        pytest.param(Tocsin, False, id="json-logs-create-no-key-but-still-save-one"),
        pytest.param(Plain, True, id="another-port-because-the-second-database-has-the-first"),
    ],
)
def test_the_first_database_gets_its_key_back_with_other_settings(user, kind, moves):
    user.start_and_stop("first", "second")
    if moves:
        user.port = free_port()
    with user.serving("first", kind):
        assert "first-admin" in user.run("whoami").stdout


def test_a_database_that_has_moved_to_another_port_has_its_key_at_the_first_one_too(user):
    user.start_and_stop("first", "second")
    usual, user.port = user.port, free_port()
    user.start_and_stop("first")
    user.port = usual
    with user.serving("first"):
        assert "first-admin" in user.run("whoami").stdout


def test_a_key_that_the_user_chose_stays_and_comes_back(user):
    user.start_and_stop("first", "second")
    with user.serving("first"):
        made = user.run("keys", "create", "careful", "--role", "viewer").stdout
        (viewer,) = (word for word in made.split() if word.startswith("tcs_"))
        assert user.run("login", "--key", viewer).returncode == 0
    for directories in ((), ("second",)):
        user.start_and_stop(*directories)
        with user.serving("first"):
            assert "careful" in user.run("whoami").stdout

    # The admin key that it replaced is gone for good.
    assert user.run("logout").returncode == 0
    with user.serving("first"):
        assert "none is saved" in user.run("whoami").stdout


def test_a_start_does_not_undo_a_logout(user):
    user.start_and_stop("first", "second", "first")
    assert user.run("logout").returncode == 0
    with user.serving("first"):
        assert "none is saved" in user.run("whoami").stdout
    with user.serving("second"):
        assert "first-admin" in user.run("whoami").stdout


def test_a_key_that_cannot_be_kept_is_not_replaced(user):
    user.start_and_stop("first")
    (user.home / "config" / "tocsin" / "replaced-keys.json").mkdir()
    with user.serving("second") as node:
        assert "not saved" in node.log()
    with user.serving("first"):
        assert "first-admin" in user.run("whoami").stdout
