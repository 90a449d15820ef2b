"""Encodes call arguments as the JSON object used by rules and approvals."""

import datetime
import decimal
import enum
import inspect
import json
import pathlib
import uuid
from collections.abc import Callable, Mapping
from typing import Any


def named_arguments(fn: Callable[..., Any]) -> Callable[..., Mapping[str, Any]]:
    """Returns a function that takes the arguments of `fn`, and returns them by name."""
    try:
        signature = inspect.signature(fn)
    except ValueError:  # Some functions that are written in C have no signature.
        return lambda *_, **keywords: keywords
    rest = next((each.name for each in signature.parameters.values() if each.kind is each.VAR_KEYWORD), "")

    def by_name(*positional: Any, **keywords: Any) -> Mapping[str, Any]:
        named = signature.bind(*positional, **keywords).arguments
        more = named.pop(rest, {})
        return {name: value for name, value in {**more, **named}.items() if name not in ("self", "cls")}

    return by_name


def encode_arguments(arguments: Mapping[str, Any]) -> bytes:
    """Encodes the JSON-serializable arguments and skips the rest, such as a framework's context object."""
    members = []
    for name, value in arguments.items():
        try:
            members.append(json.dumps({name: value}, default=_to_json, allow_nan=False)[1:-1])
        except (TypeError, ValueError):
            continue
    return f"{{{', '.join(members)}}}".encode()


def _to_json(value: Any) -> Any:
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json")
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, decimal.Decimal):
        return float(value)
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (pathlib.PurePath, uuid.UUID)):
        return str(value)
    if isinstance(value, (set, frozenset)):
        return sorted(value)
    raise TypeError
