"""Converts Pydantic's models and dataclasses to plain values, without importing Pydantic.

Pydantic dumps a field under its name, but by default only validates it under its alias. Its
`by_alias=True` doesn't solve that either: it uses the aliases for serialization, which can differ.
So this renames the keys of a dump by the core schema with which the model is validated.
"""

import functools
import math
from collections.abc import Collection, Mapping
from typing import Any

type Schema = Mapping[str, Any]
type Path = list[Any]
"""Keys of objects, and indexes of arrays."""

ANY: Schema = {"type": "any"}
UNTYPED = ("any", "function-plain")
"""Without a declared type, the class of each value decides."""


def is_model(value: object) -> bool:
    return hasattr(type(value), "model_dump") or hasattr(type(value), "__pydantic_serializer__")


def dump_model(model: Any, by_alias: bool | None) -> object:
    """Without `by_alias`, renames only those fields that the model wouldn't accept back."""
    if by_alias is not None:
        return _dump(model, by_alias=by_alias)
    dumped = _dump(model)
    return (
        _Renamer().rename(ANY, model, dumped, {}) if _can_have_aliases(model.__class__) else dumped
    )


def has_untyped_fields(model: Any) -> bool:
    """In those, Pydantic dumps NaN as None. Without `by_alias`, `dump_model()` undoes that."""
    return _has_untyped_or(model.__class__)


def _can_have_aliases(kind: type) -> bool:
    """Most models can't, and renaming takes several times as long as a dump."""
    return _has_untyped_or(kind, "validation_alias", "serialization_alias")


@functools.lru_cache
def _has_untyped_or(kind: type, *keys: str) -> bool:
    """Whether the schema of a class has an untyped part, or one of these keys."""

    def search(part: object) -> bool:
        if isinstance(part, Mapping):
            has_key = any(key in part for key in keys)
            return has_key or part.get("type") in UNTYPED or search(list(part.values()))
        return isinstance(part, list | tuple) and any(map(search, part))

    return search(getattr(kind, "__pydantic_core_schema__", None))


def _dump(model: Any, **options: bool) -> Any:
    if hasattr(model, "model_dump"):
        return model.model_dump(mode="json", **options)
    return model.__pydantic_serializer__.to_python(model, mode="json", **options)


class _Renamer:
    """Walks through a schema, a value and its dump. It runs none of the program's validators."""

    def __init__(self) -> None:
        self._definitions: dict[str, Schema] = {}

    def rename(self, schema: Schema, value: Any, dumped: Any, config: Schema) -> Any:
        if dumped is None and isinstance(value, float) and not math.isfinite(value):
            # Pydantic has dropped it, unless that was the program's own serializer.
            schema = self._unwrapped(schema)
            return value if schema["type"] in UNTYPED and "serialization" not in schema else None
        if not isinstance(dumped, dict | list):
            return dumped
        schema = self._unwrapped(schema)
        if "choices" in schema:
            schema = self._choice(schema, value, dumped)
        if schema["type"] in UNTYPED:
            schema = self._unwrapped(getattr(type(value), "__pydantic_core_schema__", ANY))
        config = schema.get("config", config)
        if schema["type"] in ("model", "dataclass"):
            inner = getattr(value, "root", None) if schema.get("root_model") else value
            return self.rename(schema["schema"], inner, dumped, config)
        if isinstance(dumped, list):
            item = schema.get("items_schema", ANY)
            items = (item or [ANY]) if isinstance(item, list) else [item]
            return [
                self.rename(items[min(at, len(items) - 1)], one, dumped[at], config)
                for at, one in enumerate(_values_in(value, len(dumped)))
            ]
        if "fields" in schema:
            return self._rename_fields(_fields_of(schema), value, dumped, config)
        item = schema.get("values_schema", ANY)
        pairs = zip(dumped, _values_in(value, len(dumped)), strict=True)
        return {key: self.rename(item, one, dumped[key], config) for key, one in pairs}

    def _unwrapped(self, schema: Schema) -> Schema:
        """Skips references, defaults and validators."""
        while schema["type"] not in ("model", "dataclass"):
            self._definitions |= {one["ref"]: one for one in schema.get("definitions", ())}
            if "schema_ref" in schema:
                schema = self._definitions.get(schema["schema_ref"], ANY)
            elif (
                inner := schema.get("schema")
                or schema.get("json_schema")
                or schema.get("lax_schema")
            ):
                schema = inner
            else:
                break
        return schema

    def _choice(self, union: Schema, value: Any, dumped: Any) -> Schema:
        """Returns the member of a union that a value belongs to."""
        choices = union["choices"]
        if isinstance(choices, dict):
            choices = choices.values()
        members = [self._unwrapped(one[0] if isinstance(one, tuple) else one) for one in choices]
        own = [one for kind in type(value).__mro__ for one in members if one.get("cls") is kind]
        if isinstance(dumped, dict) and (own or value is None):
            if own and dumped.keys() <= (self._names_in(own[0]) or dumped.keys()):
                return own[0]
            # After a serializer has filtered or sorted a container, only the keys tell.
            for member in members:
                if self._names_in(member) == dumped.keys():
                    return member
        if own:
            return own[0]
        for member in members if isinstance(value, dict) else ():
            if member["type"] == "typed-dict" and value.keys() <= member["fields"].keys():
                return member
        alike = [member for member in members if member["type"] == type(value).__name__]
        if len(alike) > 1 and isinstance(value, list):
            items = [member.get("items_schema", ANY) for member in alike]
            return {"type": "list", "items_schema": {"type": "union", "choices": items}}
        return alike[0] if len(alike) == 1 else ANY

    def _names_in(self, member: Schema) -> set[str] | None:
        """Returns the keys in the dump of a model, dataclass or `TypedDict`."""
        inner = self._unwrapped(member.get("schema", member))
        if "fields" not in inner:
            return None
        computed = {field["property_name"] for field in inner.get("computed_fields", ())}
        fields = _fields_of(inner).items()
        return computed | {name for name, field in fields if not field.get("serialization_exclude")}

    def _rename_fields(
        self, fields: dict[str, Schema], value: Any, dumped: dict[str, Any], config: Schema
    ) -> dict[str, Any]:
        names = {field.get("serialization_alias", name): name for name, field in fields.items()}
        # The program's own `model_dump()` can also ask for aliases.
        has_aliases = len(dumped.keys() & names) > len(dumped.keys() & fields)
        if not has_aliases and not config.get("serialize_by_alias"):
            names = {name: name for name in fields}
        values = value if isinstance(value, Mapping) else getattr(value, "__dict__", None)
        forbids_extras = config.get("extra_fields_behavior") == "forbid"
        moves: list[tuple[str, Path, object]] = []
        for key, part in dumped.items():
            paths = [[key]]
            name = names.get(key)
            if name and (forbids_extras or not _is_invalid_default(fields[name]["schema"], part)):
                inner = values.get(name) if values else getattr(value, name, None)
                part = self.rename(fields[name]["schema"], inner, part, config)
                paths = _paths_of(name, fields[name].get("validation_alias"), config)
            elif (
                isinstance(part, dict)
                and part.keys() >= fields.keys()
                and dumped.keys().isdisjoint(names)
            ):
                # A serializer has wrapped the fields in an envelope.
                part = self._rename_fields(fields, value, part, config)
            moves.append((key, [key] if [key] in paths else paths[0], part))
        # A field whose alias points into another field is derived from it, and must not replace it.
        owners = {path[0]: key for key, path, _ in reversed(moves) if len(path) == 1}
        owners |= {key: key for key, path, _ in moves if path == [key]}
        result: dict[str, Any] = {}
        for key, path, part in moves:
            _insert(result, path if owners.get(path[0], key) == key else [key], part)
        return result


def _fields_of(schema: Schema) -> dict[str, Schema]:
    fields = schema["fields"]
    return fields if isinstance(fields, dict) else {field["name"]: field for field in fields}


def _values_in(container: object, count: int) -> Collection[object]:
    """Returns None for each if a serializer has changed their number."""
    if isinstance(container, Collection) and len(container) == count:
        return container.values() if isinstance(container, Mapping) else container
    return [None] * count


def _is_invalid_default(schema: Schema, dumped: object) -> bool:
    """With `n: int = Field(None, alias=…)`, validation would refuse None under the alias."""
    is_default = dumped is None and schema.get("default", ...) is None
    while is_default and schema["type"] not in ("nullable", "model") and "schema" in schema:
        schema = schema["schema"]
    return is_default and schema["type"] not in ("nullable", "none", "any")


def _paths_of(name: str, alias: Any, config: Schema) -> list[Path]:
    """Returns where validation looks for a field."""
    if not alias or config.get("validate_by_alias") is False:
        return [[name]]
    paths = (
        [[alias]] if isinstance(alias, str) else alias if isinstance(alias[0], list) else [alias]
    )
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
