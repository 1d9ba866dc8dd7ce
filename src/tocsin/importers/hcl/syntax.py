"""Parse Terraform source with python-hcl2 into blocks of unevaluated expressions."""

import os
import re
from bisect import bisect_right
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import TypeAlias

import hcl2.parser
from lark import Token, Tree, UnexpectedInput

from tocsin.importers.errors import InvalidFile

Node: TypeAlias = Tree[Token]

MAX_SOURCE_LENGTH = 1024 * 1024
"""The size limit of Terraform source; its parse tree takes several hundred times the memory."""

MAX_SYNTAX_ERRORS = 20

_BLOCK_START = re.compile(
    r"^(?:resource|data|variable|locals|module|output|provider|terraform)\b[^\n={]*(?=\{)",
    re.MULTILINE,
)
_ASSIGNMENT = re.compile(r"^([\w-]+)[ \t]*=", re.MULTILINE)


@dataclass(slots=True)
class Block:
    """A Terraform block with its attributes and nested blocks; the root block is the whole file."""

    type: str = ""
    labels: tuple[str, ...] = ()
    attributes: dict[str, Node] = field(default_factory=dict)
    blocks: list[Block] = field(default_factory=list)
    conflicts: set[str] = field(default_factory=set)
    """Attributes with several different values, as in the ``.tfvars`` of two environments."""
    unreadable: set[str] = field(default_factory=set)
    """Attributes that were skipped because of a syntax error."""


def parse_file(text: str) -> tuple[Block, list[tuple[str, str]]]:
    """Parse Terraform source; return the root block and the errors of unparsable blocks.

    Unparsable blocks are skipped, because python-hcl2 rejects a few valid constructs. Raises
    ``InvalidFile`` if the source is too large or an error cannot be confined to a block.
    """
    if len(text) > MAX_SOURCE_LENGTH:
        raise InvalidFile(
            f"the Terraform source is larger than {MAX_SOURCE_LENGTH // 1024**2} MiB",
            hint="Import fewer files at once, or the output of 'terraform show -json'.",
        )
    _choose_grammar_cache()
    headers = list(_BLOCK_START.finditer(text))
    starts = [header.start() for header in headers] + [len(text)]
    root = Block()
    errors: list[tuple[str, str]] = []
    start = 0
    while (position := _parse_into_block(root, text, start, len(text))) is not None:
        line = text.count("\n", 0, position) + 1
        excerpt = text[position : position + 30].partition("\n")[0]
        near = repr(excerpt) if excerpt else "the end of the line"
        message = f"line {line}: cannot parse the Terraform syntax at {near}"
        index = bisect_right(starts, position, hi=len(headers)) - 1
        if (
            index < 0
            or len(errors) == MAX_SYNTAX_ERRORS
            or _parse_into_block(root, text, start, starts[index]) is not None
        ):
            raise InvalidFile(message, hint="If it is valid, import 'terraform show -json'.")
        errors.append((headers[index][0].strip(), message))
        start = starts[index + 1]
        # Variable values may follow the block, and their defaults must not apply instead.
        root.unreadable.update(_ASSIGNMENT.findall(text, starts[index], start))
    return root, errors


def _choose_grammar_cache() -> None:
    """Use the user's cache directory if python-hcl2 cannot write into its own package.

    Without a cache, every import spends several seconds compiling the grammar.
    """
    default = hcl2.parser.PARSER_FILE
    if not os.access(default, os.R_OK) and not os.access(default.parent, os.W_OK):
        with suppress(OSError, RuntimeError):  # no home directory
            directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "tocsin")
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            hcl2.parser.PARSER_FILE = directory / "hcl2-grammar.bin"


def _parse_into_block(root: Block, text: str, start: int, end: int) -> int | None:
    """Parse ``text[start:end]`` into the block ``root``; return the offset of any syntax error."""
    try:
        tree = hcl2.parses_to_tree(text[start:end])
    except UnexpectedInput as error:
        return start + max(0, getattr(error, "pos_in_stream", 0) or 0)
    _fill_block(root, children(tree)[0])
    return None


def _fill_block(block: Block, body: Node) -> Block:
    for item in children(body):
        *header, content = children(item)
        name, *labels = (source_text(part).strip('"') for part in header)
        if item.data == "attribute":
            if block.attributes.setdefault(name, content) != content:
                block.conflicts.add(name)
        else:
            block.blocks.append(_fill_block(Block(name, tuple(labels)), content))
    return block


@lru_cache(maxsize=256)
def parse_expression(text: str) -> Node | None:
    """Parse a single expression; return ``None`` if it is invalid."""
    root, source = Block(), f"value = ({text})"
    _parse_into_block(root, source, 0, len(source))
    return root.attributes.get("value")


def children(node: Node) -> list[Node]:
    """Return a node's children without punctuation, line breaks and comments."""
    return [
        child
        for child in node.children
        if isinstance(child, Tree) and child.data != "new_line_or_comment"
    ]


def get_token_types(node: Node) -> list[str]:
    """Return the types of the tokens directly below a node."""
    return [child.type for child in node.children if isinstance(child, Token)]


def source_text(node: Node) -> str:
    """Return a node's source without the spaces between its tokens."""
    return "".join(node.scan_values(lambda _: True))


def as_identifier(node: Node) -> str | None:
    """Return an expression's text if it is a bare identifier, or else ``None``."""
    while node.data in {"expr_term", "object_elem_key"} and len(node.children) == 1:
        (node,) = children(node)
    return source_text(node) if node.data in {"identifier", "keyword", "literal_value"} else None
