"""Reads the signatures of users' functions.

Annotations are evaluated when they are first read (PEP 649). So a correct program may annotate with names that do not
exist at run time, such as those that it imports under ``if TYPE_CHECKING:``.
"""

from __future__ import annotations

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Callable

from zyre.errors import InvalidType

__all__ = ["annotated_name", "annotations_as_text", "require_one_argument", "signature_of"]


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Like ``inspect.signature``, but an undefined name in an annotation raises no error."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def require_one_argument(function: Callable[..., object], decorator: str, argument: str) -> None:
    """Raise InvalidType if ``function`` cannot be called with one argument. ``decorator`` and ``argument`` are the
    names that the error message uses for the decorator and for that argument.
    """
    try:
        signature_of(function).bind(None)
    except ValueError:  # some built-in functions have no signature
        pass
    except TypeError:
        name = getattr(function, "__name__", "callback")
        raise InvalidType(f"{decorator} needs a function with one parameter, as in def {name}({argument})") from None


def annotations_as_text(function: Callable[..., object]) -> dict[str, object]:
    """The annotations that a function would have with ``from __future__ import annotations``."""
    return dict(get_annotations(function, format=Format.STRING))


def annotated_name(parameter: inspect.Parameter) -> str:
    """The name of a parameter's type without its arguments: "list" for ``list[Song]``, even if Song is undefined."""
    hint = getattr(parameter.annotation, "__forward_arg__", parameter.annotation)
    name = hint if isinstance(hint, str) else getattr(hint, "__name__", "")
    return name.partition("[")[0]
