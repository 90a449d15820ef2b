"""The error raised when a call is denied."""

import json


class DeniedError(Exception):
    """Raised when a call is denied and the function was not run.

    `str(error)` is written for a model: return it as the tool result.

    Attributes:
        deny_class: THROTTLED, DEFERRED, EXHAUSTED, TOO_LARGE, FORBIDDEN, INVALID, UNAUTHENTICATED or UNAVAILABLE.
        reason: The cause, such as TOOL_RATE_EXCEEDED.
        retryable: Whether retrying the same call unchanged may succeed.
        retry_after: Seconds to wait before retrying, or None if unknown.
        decision_id: The id to pass to `flyball explain`. Empty if the denial did not come from a sidecar.
        approval_id: The approval request that the call waits for, or whose verdict denies it. None if there is none.

    Example:
        try:
            result = send_email(to="ann@example.com")
        except DeniedError as error:
            result = str(error)
    """

    # Pickle calls this with the message alone, and then restores the attributes.
    def __init__(
        self,
        message: str,
        *,
        deny_class: str = "UNAVAILABLE",
        reason: str = "",
        retryable: bool = False,
        retry_after: float | None = None,
        decision_id: str = "",
        approval_id: str | None = None,
    ) -> None:
        super().__init__(message)
        self.deny_class = deny_class
        self.reason = reason
        self.retryable = retryable
        self.retry_after = retry_after
        self.decision_id = decision_id
        self.approval_id = approval_id


def parse_denial(body: bytes) -> DeniedError:
    """Parses a denial from a response body."""
    try:
        problem = json.loads(body)
        facts = problem["flyball"]
        return DeniedError(
            problem["detail"],
            deny_class=facts["class"],
            reason=facts["reason"],
            retryable=facts["retryable"],
            retry_after=facts["retryAfterMs"] and facts["retryAfterMs"] / 1000,
            decision_id=facts["decisionId"],
            approval_id=facts.get("approvalId"),
        )
    except (ValueError, KeyError, TypeError):
        return sidecar_unreachable(ValueError("the response is not from a Flyball sidecar"))


def sidecar_missing() -> DeniedError:
    """Returns the denial used when no sidecar is configured in the environment."""
    return DeniedError(
        "[UNAVAILABLE reason=SIDECAR_MISSING executed=false]\n"
        "FLYBALL_URL is not set to the http:// address of a Flyball sidecar. The tool was NOT run. Stop and report it: "
        "a person must start this program with flyball run, or set FLYBALL_OPTIONAL=true to run it without limits.",
        reason="SIDECAR_MISSING",
    )


def sidecar_unreachable(cause: Exception) -> DeniedError:
    """Returns the denial used when the sidecar does not respond."""
    denial = DeniedError(
        "[UNAVAILABLE reason=SIDECAR_UNREACHABLE executed=false]\n"
        "The Flyball sidecar at FLYBALL_URL is unreachable. The tool was NOT run. The arguments are correct; do not change "
        "them. Continue with other work, or stop and report the problem.",
        reason="SIDECAR_UNREACHABLE",
        retryable=True,
    )
    denial.__cause__ = cause
    return denial
