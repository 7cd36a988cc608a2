"""Lets programs subclass our exceptions with any constructor, and as dataclasses."""

from typing import TYPE_CHECKING, Any


class BaseError(Exception):
    """Relies neither on the arguments of a subclass's `__init__()`, nor on its call of ours."""

    def _field_defaults(self) -> dict[str, object]:
        """These aren't class attributes, which a dataclass would take for its fields' defaults."""
        return {}

    # Type checkers would accept any attribute.
    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> object:
            defaults = self._field_defaults()
            return defaults[name] if name in defaults else self.__getattribute__(name)

    def __reduce__(self) -> tuple[Any, ...]:
        return _rebuild, (type(self), self.args), self.__getstate__()

    def __setstate__(self, state: Any) -> None:
        # With `__slots__`, the state has two parts. A frozen dataclass refuses `setattr()`.
        for fields in state if isinstance(state, tuple) else [state]:
            for name, value in (fields or {}).items():
                object.__setattr__(self, name, value)


def _rebuild(cls: type[BaseError], args: tuple[object, ...]) -> BaseError:
    """Pickles refer to this function by its module and name."""
    error = cls.__new__(cls, *args)
    object.__setattr__(error, "args", args)
    return error
