"""Routes that are built at their first use: a test calls a few, and all of them take 90 ms."""

import inspect
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Match, compile_path
from starlette.types import Scope

from tocsin.api.http.routing import Route

_compiled = cache(compile_path)


class LazyRoute(Route):
    """Knows what it takes to find a route. Any other use makes it the one that a node has."""

    def __init__(self, path: str, endpoint: Callable[..., Any], **options: Any) -> None:
        self.path, self.endpoint = path, endpoint
        self.path_regex, self.path_format, _ = _compiled(path)
        self._build = partial(super().__init__, path, endpoint, **options)
        self.methods = {method.upper() for method in options["methods"] or ["GET"]}
        self.plain = list(inspect.signature(endpoint).parameters) == ["request"]

    async def handler(self, request: Request) -> Response:
        return await self.__getattr__("handler")(request)

    def __getattr__(self, name: str) -> Any:
        if build := self.__dict__.pop("_build", None):
            build()
        return object.__getattribute__(self, name)

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        if scope.get("root_path") or self.path_regex.match(scope["path"]):
            return super().matches(scope)
        return Match.NONE, {}
