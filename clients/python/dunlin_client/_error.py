"""The error of a call to the server API, which says whether the call took effect."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

Outcome = Literal["refused", "unknown", "partial"]
OUTCOMES = {"refused": "was refused", "unknown": "may or may not have taken effect", "partial": "took effect in part"}


@dataclass(eq=False, repr=False)
class ApiError(Exception):
    """By `outcome`, nothing took effect, something may have, or some items did and the others were refused."""

    message: str
    outcome: Outcome
    code: int | None = None
    """The API's error code, if a peer sent one."""
    status: int | None = None
    """The HTTP status, if the request failed as a whole."""
    idempotency_key: str | None = None
    channel: str | None = None
    failures: list[ApiError] = field(default_factory=list)
    """The failed channels of a broadcast, or the failed commands of a batch. Each has its `index`."""
    index: int | None = None
    result: Any = None
    """The result of a broadcast or batch, with None for each failure."""

    def __str__(self) -> str:
        return self.message


def combine(method: str, parts: Sequence[object], result: object, key: str | None = None) -> object:
    """Returns `result` if every part of a broadcast or batch has succeeded, and otherwise one error for all parts."""
    failures = []
    for index, part in enumerate(parts):
        if isinstance(part, ApiError):
            part.index = index
            failures.append(part)
    if not failures:
        return result
    outcomes = {part.outcome if isinstance(part, ApiError) else "done" for part in parts}
    outcome: Outcome = "unknown" if "unknown" in outcomes else "refused" if outcomes == {"refused"} else "partial"
    first = failures[0]
    message = f"{method} {OUTCOMES[outcome]}: {len(failures)} of {len(parts)} failed; the first: {first}"
    return ApiError(message, outcome, first.code, first.status, key, failures=failures, result=result)
