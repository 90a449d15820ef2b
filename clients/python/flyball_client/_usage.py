"""Lets a running tool report its own usage."""

from contextvars import ContextVar

_MAX_AMOUNT = 1e9

running_usage: ContextVar[dict[str, float]] = ContextVar("flyball_usage")
"""The usage of the innermost running call, keyed by wire field name."""


def report_usage(
    *,
    compute_ms: float | None = None,
    cost_usd: float | None = None,
    input_tokens: int | None = None,
    output_tokens: int | None = None,
) -> None:
    """Adds to the usage of the currently running `limited` function. Has no effect outside one.

    The usage is charged when the function finishes, even if it raises. `compute_ms` overrides the measured run time.

    Raises:
        ValueError: An amount is not a number from 0 to 1,000,000,000.

    Example:
        report_usage(cost_usd=0.002, input_tokens=350)
    """
    total = running_usage.get({})
    amounts = {"computeMs": compute_ms, "costUsd": cost_usd, "inputTokens": input_tokens, "outputTokens": output_tokens}
    for name, amount in amounts.items():
        if amount is None:
            continue
        if not 0 <= amount <= _MAX_AMOUNT:
            raise ValueError(f"each amount passed to report_usage must be a number from 0 to {_MAX_AMOUNT:.0f}")
        total[name] = min(_MAX_AMOUNT, total.get(name, 0) + float(amount))
