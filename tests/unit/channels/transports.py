"""One transport for every namespace."""

from tocsin.channels.port import Transport


class Reached:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def for_namespace(self, namespace: str) -> Transport:
        return self._transport
