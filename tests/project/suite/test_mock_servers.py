"""A mock server leaves nothing behind that could fail the next test."""

import socket
import struct
import threading
import time
from http.client import HTTPConnection

import pytest

from tests.support.channels.service import Answer, answering, hanging_once
from tests.support.processes.process import WAIT_TIMEOUT, wait_until


@pytest.fixture
def new_threads():
    before = set(threading.enumerate())
    return lambda: set(threading.enumerate()) - before


def send_request(port):
    connection = HTTPConnection("127.0.0.1", port, timeout=WAIT_TIMEOUT)
    connection.request("GET", "/")
    return connection


def test_a_client_that_disconnects_before_the_response_is_no_error(capfd, new_threads):
    with hanging_once() as service:
        connection = send_request(service.port)
        wait_until(lambda: service.asked, "the request arrives")
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()
    wait_until(lambda: not new_threads(), "the handler ends")
    assert capfd.readouterr().err == ""


def test_a_request_in_progress_is_finished_before_the_block_ends(new_threads):
    with answering(lambda _: time.sleep(0.2) or Answer(204)) as service:
        connection = send_request(service.port)
        wait_until(lambda: service.asked, "the request arrives")
    left = new_threads()
    assert connection.getresponse().status == 204
    connection.close()
    assert not left


def test_an_idle_connection_does_not_keep_its_thread(new_threads):
    with answering(lambda _: Answer(200)) as service:
        connection = send_request(service.port)
        connection.getresponse().read()
    left = new_threads()
    connection.close()
    assert not left
