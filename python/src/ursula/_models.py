"""Converts Pydantic's models and dataclasses to plain values, without importing Pydantic.

Pydantic dumps a field under its name, but by default only validates it under its alias. Its
`by_alias=True` doesn't solve that either: it uses the aliases for serialization, which can differ.
"""

import json
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, TypeAlias

Path: TypeAlias = list[Any]
"""Keys of objects, and indexes of arrays."""


def is_model(value: object) -> bool:
    return hasattr(type(value), "model_dump") or hasattr(type(value), "__pydantic_serializer__")


def dump_model(model: Any, by_alias: bool | None) -> object:
    """Without `by_alias`, renames only those fields that the model wouldn't accept back."""
    if by_alias is not None:
        return _dump(model, by_alias=by_alias)
    if not hasattr(model, "__pydantic_serializer__"):
        return _dump(model)
    dumped = _dump(model)
    # The program's own `model_dump()` may pass `by_alias` itself.
    aliased = dumped
    with suppress(TypeError):
        aliased = _dump(model, by_alias=True)
    renamed = _accepted(model, dumped, aliased, {})
    return dumped if renamed == dumped else _choose(model, dumped, renamed)


def _choose(model: Any, dumped: object, renamed: object) -> object:
    """Validators and serializers can change what the aliases suggest, so this tries both forms."""
    from_dumped = _validated(model, dumped)
    # A field that merely has its default doesn't count, or its name would depend on its value.
    with suppress(Exception):
        if (
            from_dumped == model
            and from_dumped.model_dump(mode="json", exclude_unset=True) == dumped
        ):
            return dumped

    def score(copy: object) -> int:
        return 0 if copy is None else 2 if _dump(copy) == dumped else 1

    return dumped if score(from_dumped) > score(_validated(model, renamed)) else renamed


def _validated(model: Any, plain: object) -> Any:
    with suppress(Exception):
        return model.__pydantic_validator__.validate_json(json.dumps(plain))
    return None


def _dump(model: Any, **options: bool) -> Any:
    if hasattr(model, "model_dump"):
        return model.model_dump(mode="json", **options)
    return model.__pydantic_serializer__.to_python(model, mode="json", **options)


def _accepted(value: Any, dumped: Any, aliased: Any, config: Mapping[str, Any]) -> Any:
    """Walks through a value and its two dumps, because each nested model has its own rules."""
    if not isinstance(dumped, dict | list):
        return dumped
    # A custom serializer can return anything.
    if type(aliased) is not type(dumped) or len(aliased) != len(dumped):
        aliased = dumped
    kind = type(value)
    config = getattr(kind, "model_config", getattr(kind, "__pydantic_config__", config))
    if getattr(kind, "__pydantic_root_model__", False):
        return _accepted(value.root, dumped, aliased, config)
    if isinstance(dumped, dict):
        return _renamed(value, dumped, aliased, config)
    if isinstance(value, list | tuple | set | frozenset | deque) and len(value) == len(dumped):
        return [_accepted(*parts, config) for parts in zip(value, dumped, aliased, strict=True)]
    return dumped


def _renamed(
    value: Any, dumped: dict[str, Any], aliased: dict[str, Any], config: Mapping[str, Any]
) -> dict[str, Any]:
    kind = type(value)
    fields = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
    names = {}
    if config.get("serialize_by_alias"):
        names = {field.serialization_alias: name for name, field in fields.items()}
    # Keys such as numbers have become text.
    by_key = dict(zip(dumped, value.values(), strict=False)) if isinstance(value, Mapping) else None
    moves: list[tuple[str, Path, object]] = []
    for (key, part), (aliased_key, aliased_part) in zip(
        dumped.items(), aliased.items(), strict=True
    ):
        name = names.get(key, key)
        # A TypedDict or a standard dataclass has no `fields`: only the dump shows its aliases.
        alias = getattr(fields.get(name), "validation_alias", None) if fields else aliased_key
        if by_key is not None:
            inner = value.get(key, by_key.get(key))
        else:
            inner = getattr(value, name, None) if isinstance(part, dict | list) else None
        paths = _paths_of(name, alias, config)
        part = _accepted(inner, part, aliased_part, config)
        moves.append((key, [key] if [key] in paths else paths[0], part))
    # A field whose alias points into another field is derived from that, and must not replace it.
    owners = {path[0]: key for key, path, _ in reversed(moves) if len(path) == 1}
    owners |= {key: key for key, path, _ in moves if path == [key]}
    result: dict[str, Any] = {}
    for key, path, part in moves:
        _insert(result, path if owners.get(path[0], key) == key else [key], part)
    return result


def _paths_of(name: str, alias: Any, config: Mapping[str, Any]) -> list[Path]:
    """Returns where validation looks for a field."""
    if not alias or config.get("validate_by_alias") is False:
        return [[name]]
    paths = [getattr(choice, "path", [choice]) for choice in getattr(alias, "choices", [alias])]
    # An index from the end could be that of another field.
    paths = [path for path in paths if all(isinstance(at, str) or at >= 0 for at in path)]
    takes_name = config.get("validate_by_name") or config.get("populate_by_name")
    return [*paths, [name]] if takes_name or not paths else paths


def _insert(parent: Any, path: Path, value: object) -> Any:
    """Returns `parent`, or a new one for None, with a value at an `AliasPath`."""
    if not path:
        return value
    step, *rest = path
    if isinstance(step, int) and isinstance(parent, list | None):
        parent = list(parent or [])
        parent += [None] * (step + 1 - len(parent))
        parent[step] = _insert(parent[step], rest, value)
    elif isinstance(parent, dict | None):
        parent = {} if parent is None else parent
        parent[step] = _insert(parent.get(step), rest, value)
    return parent
