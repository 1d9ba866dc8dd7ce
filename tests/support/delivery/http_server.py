"""The HTTP server behind the mocks. Its threads end with the block that started it.

A thread that outlives its test may write to output that pytest has closed, and so fail another.
"""

import socket
import sys
from contextlib import contextmanager, suppress
from http.server import ThreadingHTTPServer
from threading import Thread


class _Server(ThreadingHTTPServer):
    daemon_threads = False  # `server_close` joins only the others.

    def __init__(self, address, handler):
        self.connections = set()
        super().__init__(address, handler)

    def process_request(self, request, client_address):
        self.connections.add(request)
        super().process_request(request, client_address)

    def close_request(self, request):
        self.connections.discard(request)
        super().close_request(request)

    def handle_error(self, request, client_address):
        """Clients time out and are killed, so a broken connection is no error of the mock."""
        if not isinstance(sys.exception(), OSError):
            super().handle_error(request, client_address)

    def server_close(self):
        """End the idle connections, and wait for the responses in progress."""
        for connection in self.connections.copy():
            with suppress(OSError):
                # `SSLSocket.shutdown` would also turn encryption off.
                socket.socket.shutdown(connection, socket.SHUT_RD)
        super().server_close()


@contextmanager
def serving_http(handler, *, host="127.0.0.1", port=0, tls=None):
    """Serve until the end of the block, and yield the port. Release blocked handlers before."""
    with _Server((host, port), handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        thread = Thread(target=server.serve_forever, args=(0.01,), daemon=True)
        thread.start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
            thread.join()
