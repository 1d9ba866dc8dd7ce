"""A TCP relay that can lose responses and cut connections."""

import select
import socket
import socketserver
import threading
from contextlib import contextmanager, suppress


class _Handler(socketserver.BaseRequestHandler):
    def handle(self):
        relay, client, muted = self.server, self.request, False
        relay.clients.append(client)
        with suppress(OSError), socket.create_connection(("127.0.0.1", relay.upstream)) as server:
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(65536):
                if ready is client:
                    if relay.marker and relay.marker in data:
                        relay.marker, muted = None, True
                    server.sendall(data)
                elif not muted:
                    client.sendall(data)
                elif not relay.hang:
                    return


class Relay(socketserver.ThreadingTCPServer):
    def __init__(self, upstream):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.port, self.upstream = self.server_address[1], upstream
        self.clients, self.marker, self.hang = [], None, False

    def lose_response_to(self, marker, *, hang=False):
        self.marker, self.hang = marker, hang

    def cut(self):
        for client in self.clients:
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)


@contextmanager
def relay_to(port):
    with Relay(port) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.05,)).start()
        try:
            yield relay
        finally:
            relay.shutdown()
            relay.cut()
