"""Resolve the environment of a Kubernetes container, and ``$(NAME)`` in its arguments."""

import re
from collections import ChainMap
from collections.abc import Iterable, Mapping
from typing import Any

from tocsin.importers.fields import as_text, get_mapping, get_mappings, get_text, get_text_mapping
from tocsin.importers.references import NOT_A_SECRET, make_placeholder
from tocsin.importers.results import ImportCollector
from tocsin.importers.shell.parser import check_script_length

_VARIABLE = re.compile(r"\$\$|\$\(([A-Za-z_][\w.-]*)\)")


def get_namespace_and_name(resource: Mapping[str, Any]) -> tuple[str, str]:
    """Return a resource's namespace and name; either may be empty."""
    meta = resource.get("metadata")
    if not isinstance(meta, dict):
        return "", ""
    return str(meta.get("namespace") or ""), str(meta.get("name") or meta.get("generateName") or "")


class EnvironmentResolver:
    """Resolves a container's environment variables from the ConfigMaps in the imported file.

    Values from Kubernetes Secrets are never copied; they become references to Tocsin secrets.
    """

    def __init__(self, resources: Iterable[Mapping[str, Any]], collector: ImportCollector) -> None:
        self._collector = collector
        self._resources = {
            (str(resource.get("kind")), *get_namespace_and_name(resource)): resource
            for resource in resources
        }
        self._sources: dict[tuple[str, ...], dict[str, str]] = {}

    def resolve(self, container: Mapping[str, Any], namespace: str) -> Mapping[str, str]:
        """Return a container's environment variables, with placeholders for unknown values."""
        sources = [
            self._load_source_variables(
                kind, namespace, get_text(link, "name"), get_text(source, "prefix")
            )
            for source in get_mappings(container, "envFrom")
            for kind, field in (("ConfigMap", "configMapRef"), ("Secret", "secretRef"))
            if (link := get_mapping(source, field))
        ]
        own: dict[str, str] = {}
        variables = ChainMap(dict(self._collector.options.variables), own, *reversed(sources))
        length = 0
        for entry in get_mappings(container, "env"):
            name = get_text(entry, "name")
            if source := get_mapping(entry, "valueFrom"):
                own[name] = self._resolve_value_from(source, name, namespace)
            else:
                value = "" if entry.get("value") is None else as_text(entry["value"], name)
                (own[name],) = expand_variables([value], variables)
                check_script_length(length := length + len(own[name]))
        return variables

    def _resolve_value_from(self, source: Mapping[str, Any], variable: str, namespace: str) -> str:
        if link := get_mapping(source, "secretKeyRef"):
            return self._make_secret_placeholder(
                variable, namespace, get_text(link, "name"), get_text(link, "key")
            )
        if link := get_mapping(source, "configMapKeyRef"):
            data = self._load_source_variables("ConfigMap", namespace, get_text(link, "name"), "")
            return data.get(get_text(link, "key"), make_placeholder(variable, NOT_A_SECRET))
        if namespace and get_mapping(source, "fieldRef").get("fieldPath") == "metadata.namespace":
            return namespace
        return make_placeholder(variable, NOT_A_SECRET)

    def _load_source_variables(
        self, kind: str, namespace: str, name: str, prefix: str
    ) -> dict[str, str]:
        """Return the variables of a ConfigMap or Secret; none if it is not in the file."""
        identity = (kind, namespace, name, prefix)
        if identity not in self._sources:
            resource = self._resources.get((kind, namespace, name), {})
            data = get_text_mapping(resource, "data") | get_text_mapping(resource, "stringData")
            self._sources[identity] = {
                prefix + key: self._make_secret_placeholder(prefix + key, namespace, name, key)
                if kind == "Secret"
                else value
                for key, value in data.items()
            }
        return self._sources[identity]

    def _make_secret_placeholder(self, variable: str, namespace: str, name: str, key: str) -> str:
        return make_placeholder(
            variable, self._collector.secrets.allocate(f"{name}-{key}", (namespace, name, key))
        )


def expand_variables(texts: Iterable[str], variables: Mapping[str, str]) -> list[str]:
    """Expand ``$(NAME)`` and ``$$`` as the kubelet does."""
    length = 0

    def substitute(match: re.Match[str]) -> str:
        nonlocal length
        if (name := match[1]) is None:
            return "$"
        # An undefined name in lower case, such as $(date), is a command for the shell.
        value = variables.get(name, match[0] if name.islower() else make_placeholder(name))
        check_script_length(length := length + len(value))
        return value

    return [_VARIABLE.sub(substitute, text) for text in texts]
