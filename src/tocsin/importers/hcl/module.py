"""Resolve the variables, locals and resources of a Terraform module."""

import json
from base64 import b64encode
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from tocsin.importers.errors import Untranslatable
from tocsin.importers.hcl.expressions import Evaluator, Scope
from tocsin.importers.hcl.syntax import Block, as_identifier, parse_expression
from tocsin.importers.hcl.values import (
    EvaluationError,
    Namespace,
    Unknown,
    Unresolved,
    get_collection_items,
    to_number,
    to_string,
    to_text_with_placeholders,
)
from tocsin.importers.references import NOT_A_SECRET, make_placeholder

MAX_COUNT = 10_000
_META_ARGUMENTS = frozenset({"count", "for_each", "depends_on", "provider"})


@dataclass(frozen=True, slots=True)
class ResourceInstance:
    """One instance of a resource; ``key`` is its ``count`` index or ``for_each`` key."""

    address: str
    key: int | str | None
    block: Block
    scope: Scope


class Module:
    """A parsed Terraform module whose variables, locals and resources are evaluated lazily."""

    def __init__(self, root: Block, overrides: Mapping[str, str]) -> None:
        self._overrides = {
            name if "." in name else f"var.{name}": value for name, value in overrides.items()
        }
        self._evaluator = Evaluator(self._create_namespace, self._overrides)
        self._tfvars = root.attributes
        self._ambiguous = root.conflicts | root.unreadable
        self._definitions: dict[str, Callable[[], Any]] = {}
        self._cache: dict[str, Any] = {}
        self.defaults_used: list[str] = []
        for block in root.blocks:
            if block.type == "locals":
                for name, node in block.attributes.items():
                    self._register_definition(
                        f"local.{name}", partial(self._evaluator.evaluate, node, {})
                    )
            elif block.type == "variable" and block.labels:
                self._register_definition(
                    f"var.{block.labels[0]}", partial(self._evaluate_variable, block)
                )
            elif block.type == "resource":
                self._register_definition(
                    ".".join(block.labels), partial(self._evaluate_resource, block)
                )
        for name in self._tfvars:
            self._definitions.setdefault(
                f"var.{name}", partial(self._evaluate_variable, Block("variable", (name,)))
            )

    def instances(self, block: Block) -> list[ResourceInstance]:
        """Return a resource's instances, expanding ``count`` or ``for_each``.

        Raises ``Untranslatable`` if that argument cannot be evaluated.
        """
        try:
            return self._expand_instances(block)
        except (Unresolved, EvaluationError) as error:
            argument = "count" if "count" in block.attributes else "for_each"
            raise Untranslatable(f"{argument} depends on {make_placeholder(str(error))}") from None

    def preview_arguments(self, block: Block) -> dict[str, Any]:
        """Evaluate the arguments of a resource whose instances are unknown, as far as possible."""
        unknown = Unknown("an unknown instance")
        scope = {"count": {"index": 0}, "each": {"key": "", "value": unknown}}
        return self.evaluate_arguments(ResourceInstance("", None, block, scope))

    def evaluate_arguments(self, instance: ResourceInstance) -> dict[str, Any]:
        """Evaluate a resource instance's arguments, with placeholders for unknown values."""
        body = self._evaluate_block(instance.block, instance.scope)
        self._evaluator.budget.spend_for_size(body)
        return {name: _replace_unknown_values(value, name) for name, value in body.items()}

    def _register_definition(self, address: str, compute: Callable[[], Any]) -> None:
        if address in self._definitions:
            compute = partial(Unknown, f"{address}, which is defined twice")
        self._definitions[address] = compute

    def _create_namespace(self, prefix: str) -> Namespace:
        return Namespace(prefix, lambda name: self._resolve(f"{prefix}.{name}"))

    def _resolve(self, address: str) -> Any:
        compute = self._definitions.get(address)
        if compute is None or (address in self._overrides and not address.startswith("var.")):
            return self._evaluator.resolve_missing_ref(address)
        if address not in self._cache:
            self._cache[address] = Unknown(f"{address}, which refers to itself")
            try:
                self._cache[address] = compute()
            except (Unresolved, EvaluationError) as error:
                self._cache[address] = Unknown(str(error))
        return self._cache[address]

    def _evaluate_variable(self, block: Block) -> Any:
        address = f"var.{block.labels[0]}"
        constraint = block.attributes.get("type")
        node = self._tfvars.get(block.labels[0], block.attributes.get("default"))
        value = (
            Unknown.for_reference(address) if node is None else self._evaluator.evaluate(node, {})
        )
        if (text := self._overrides.get(address)) is not None:
            if constraint is None:
                verbatim = not isinstance(value, list | dict | int | float)
            else:
                verbatim = as_identifier(constraint) in {"string", "number", "bool"}
            node = None if verbatim else parse_expression(text)
            value = text if node is None else self._evaluator.evaluate(node, {})
        elif block.labels[0] in self._ambiguous:
            return Unknown.for_reference(address)
        elif node is not None and block.labels[0] not in self._tfvars:
            self.defaults_used.append(address)
        try:
            return (
                value if constraint is None else self._evaluator.convert_to_type(value, constraint)
            )
        except EvaluationError, TypeError, ValueError, AttributeError, IndexError:
            return Unknown(f"{address}, whose value cannot be converted to its type")

    def _evaluate_resource(self, block: Block) -> Any:
        objects = {
            instance.key: Namespace(instance.address, partial(self._evaluate_attribute, instance))
            for instance in self._expand_instances(block)
        }
        return list(objects.values()) if "count" in block.attributes else objects.get(None, objects)

    def _evaluate_attribute(self, instance: ResourceInstance, name: str) -> Any:
        address = f"{instance.address}.{name}"
        if (node := instance.block.attributes.get(name)) is not None:
            self._definitions[address] = partial(self._evaluator.evaluate, node, instance.scope)
        elif blocks := _find_static_blocks(instance.block, name):
            self._definitions[address] = partial(self._wrap_blocks, address, blocks, instance.scope)
        value = self._resolve(address)
        # The provider may compute a null argument. An unknown name still identifies its resource.
        if value is None or (name == "name" and isinstance(value, Unknown)):
            return Unknown.for_reference(address)
        return value

    def _wrap_blocks(self, address: str, blocks: list[Block], scope: Scope) -> list[Namespace]:
        nested = (
            ResourceInstance(f"{address}[{index}]", None, block, scope)
            for index, block in enumerate(blocks)
        )
        return [
            Namespace(instance.address, partial(self._evaluate_attribute, instance))
            for instance in nested
        ]

    def _expand_instances(self, block: Block) -> list[ResourceInstance]:
        address = ".".join(block.labels)
        scopes: dict[int | str, Scope]
        if (node := block.attributes.get("count")) is not None:
            count = to_number(self._evaluator.evaluate(node, {}))
            if not isinstance(count, int) or not 0 <= count <= MAX_COUNT:
                raise Unresolved(f"{count}, which is not a whole number from 0 to {MAX_COUNT:,}")
            scopes = {index: {"count": {"index": index}} for index in range(count)}
        elif (node := block.attributes.get("for_each")) is not None:
            scopes = {
                to_string(key): {"each": {"key": key, "value": value}}
                for key, value in get_collection_items(self._evaluator.evaluate(node, {}))
            }
        else:
            return [ResourceInstance(address, None, block, {})]
        self._evaluator.budget.spend_for_size([[address, key] for key in scopes])
        return [
            ResourceInstance(f"{address}[{json.dumps(key)}]", key, block, scope)
            for key, scope in scopes.items()
        ]

    def _evaluate_block(self, block: Block, scope: Scope) -> dict[str, Any]:
        self._evaluator.budget.spend(1 + len(block.blocks))
        nested: dict[str, list[Any]] = {}
        for child in block.blocks:
            if child.type == "dynamic" and child.labels:
                nested.setdefault(child.labels[0], []).extend(
                    self._expand_dynamic_block(child, scope)
                )
            else:
                nested.setdefault(child.type, []).append(self._evaluate_block(child, scope))
        return nested | {
            name: self._evaluator.evaluate(node, scope)
            for name, node in block.attributes.items()
            if name not in _META_ARGUMENTS
        }

    def _expand_dynamic_block(self, block: Block, scope: Scope) -> list[Any]:
        if "for_each" not in block.attributes or not block.blocks:
            return [Unknown("a dynamic block without for_each and content")]
        iterator = block.attributes.get("iterator")
        name = (None if iterator is None else as_identifier(iterator)) or block.labels[0]
        try:
            pairs = get_collection_items(
                self._evaluator.evaluate(block.attributes["for_each"], scope)
            )
        except (Unresolved, EvaluationError) as error:
            return [Unknown(str(error))]
        return [
            self._evaluate_block(block.blocks[0], {**scope, name: {"key": key, "value": value}})
            for key, value in pairs
        ]


def _find_static_blocks(parent: Block, name: str) -> list[Block]:
    """Return the nested blocks of a type, or none if a dynamic block adds to them."""
    if any(block.type == "dynamic" and block.labels == (name,) for block in parent.blocks):
        return []
    return [block for block in parent.blocks if block.type == name]


def _replace_unknown_values(value: Any, path: str) -> Any:
    if isinstance(value, dict):
        return {
            name: _replace_unknown_values(part, f"{path}.{name}") for name, part in value.items()
        }
    if isinstance(value, list):
        return [_replace_unknown_values(part, path) for part in value]
    if not isinstance(value, Unknown | Namespace):
        return value
    if (
        isinstance(value, Unknown)
        and value.base64
        and path in {"http_target.body", "app_engine_http_target.body"}
    ):
        # The Cloud Scheduler reader decodes the body, and so sees the markers again.
        return b64encode((value.text or "").encode()).decode()
    try:
        return to_text_with_placeholders(value)
    except Unresolved as error:
        return make_placeholder(str(error), NOT_A_SECRET)
