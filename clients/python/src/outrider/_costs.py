"""The costs that one attempt reports."""

import logging
from contextlib import suppress
from decimal import Decimal
from numbers import Real

_log = logging.getLogger("outrider")

_MAX_COST = 1e15  # the worker ignores a higher one


class CostMeter:
    """Several threads can use it at once."""

    def __init__(self) -> None:
        self._reports: list[float] = []

    def add(self, task_id: str, cost: object) -> None:
        with suppress(OverflowError, ValueError):  # float refuses a huge integer, and a signaling NaN
            if isinstance(cost, Real | Decimal) and not isinstance(cost, bool) and 0 <= float(cost) <= _MAX_COST:
                self._reports.append(float(cost))
                return
        _log.warning(
            "the reported cost of task %s is ignored, because it is not a number from 0 to 1e15: %.40r", task_id, cost
        )

    def total(self) -> float | None:
        return min(sum(self._reports), _MAX_COST) if self._reports else None
