"""An HTTPS target whose workers each serve one connection at a time.

It is a program (``http.server``), and the configuration and application for gunicorn. Its files
are in the working directory. The log has a line for each connection and for each request.
"""

import http.server
import ssl
import sys
import time
from functools import cache

_accepted = 0


def _log(*words):
    with open("target.log", "a") as log:  # noqa: PTH123
        log.write(" ".join(map(str, words)) + "\n")


@cache
def _context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("target.pem")
    return context


def ssl_context(_config=None, _default_factory=None):
    """The hook that gunicorn calls for each connection."""
    global _accepted  # noqa: PLW0603
    _accepted = time.time_ns() // 1_000_000
    _log("connection", _accepted, 0)
    return _context()


def app(environ, start_response):
    _log("request", _accepted, environ["QUERY_STRING"] or 0)
    start_response("204 No Content", [])
    return []


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        _log("request", _accepted, self.path.partition("?")[2] or 0)
        self.send_response(204)
        self.end_headers()


class _Server(http.server.HTTPServer):
    def get_request(self):
        connection, address = super().get_request()
        return ssl_context().wrap_socket(connection, server_side=True), address


if __name__ == "__main__":
    _Server(("127.0.0.1", int(sys.argv[1])), _Handler).serve_forever()
