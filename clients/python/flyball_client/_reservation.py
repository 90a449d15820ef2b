"""Reserves one call with the sidecar, and settles it.

A reservation lasts as long as its connection, so it needs no renewal thread and ends with the process.
"""

import asyncio
import contextlib
import json
import random
import time
from collections.abc import Mapping
from urllib.parse import SplitResult, urlencode

from ._connection import Connection, Request
from ._denied import DeniedError, parse_denial, sidecar_unreachable

_ROUTE = "/v1/reservations"

_MIN_REPLY_SECONDS = 5.0
"""The minimum response timeout, even close to the deadline: the sidecar may need to query its control plane."""

_MAX_REQUEST_SECONDS = 3600.0


class Reservation:
    """Call `reserve`, then `settle`, or their async equivalents. Always call `close`."""

    def __init__(
        self, sidecar: SplitResult, query: Mapping[str, object], body: bytes, user_token: str | None, timeout: float
    ) -> None:
        if user_token and not (user_token.isascii() and user_token.isprintable()):
            raise ValueError("user_token must be printable ASCII")
        self._sidecar = sidecar
        given = {name: value for name, value in query.items() if value or value == 0}
        self._path = f"{_ROUTE}?{urlencode(given)}"
        self._body = body
        self._identity = {"flyball-user-token": user_token} if user_token else {}
        self._deadline = time.monotonic() + timeout
        self._retries = 0
        self._connection: Connection | None = None

    def reserve(self) -> None:
        """Returns when the call is allowed, or raises a DeniedError."""
        while True:
            try:
                self._connection = connection = Connection(self._sidecar)
                connection.post(self._to_request())
                if connection.reservation_id:
                    return
                denial = parse_denial(connection.body)
            except OSError as error:
                denial = sidecar_unreachable(error)
            time.sleep(self._wait_after(denial))

    async def reserve_async(self) -> None:
        while True:
            try:
                self._connection = connection = Connection(self._sidecar)
                await connection.post_async(self._to_request())
                if connection.reservation_id:
                    return
                denial = parse_denial(connection.body)
            except OSError as error:
                denial = sidecar_unreachable(error)
            due = time.monotonic() + self._wait_after(denial)
            # The timers of some event loops fire a millisecond early.
            while (left := due - time.monotonic()) > 0:
                await asyncio.sleep(left)

    def settle(self, outcome: str, usage: Mapping[str, float]) -> None:
        """Reports the end of the call. If the report is lost, `close` ends the reservation."""
        if report := self._to_report(outcome, usage):
            with contextlib.suppress(OSError), contextlib.closing(Connection(self._sidecar)) as connection:
                connection.post(report)

    async def settle_async(self, outcome: str, usage: Mapping[str, float]) -> None:
        if report := self._to_report(outcome, usage):
            with contextlib.suppress(OSError), contextlib.closing(Connection(self._sidecar)) as connection:
                await connection.post_async(report)

    def close(self) -> None:
        if self._connection:
            self._connection.close()

    def _to_request(self) -> Request:
        left = min(_MAX_REQUEST_SECONDS, max(0.001, self._deadline - time.monotonic()))
        headers = {"flyball-timeout": f"{left:.3f}", "flyball-retry-count": str(self._retries), **self._identity}
        return Request(self._path, headers, self._body, max(left, _MIN_REPLY_SECONDS))

    def _wait_after(self, denial: DeniedError) -> float:
        """Returns the delay in seconds before the next attempt, or raises the denial if no retry is possible."""
        self.close()
        # Unless the sidecar specified a delay, back off exponentially from 0.1 s to 1 s, with jitter.
        wait = denial.retry_after or min(1.0, 0.1 * (1 << min(self._retries, 4))) * random.uniform(1, 1.25)
        if not denial.retryable or time.monotonic() + wait > self._deadline:
            raise denial
        self._retries += 1
        return wait

    def _to_report(self, outcome: str, usage: Mapping[str, float]) -> Request | None:
        """Builds the settlement request. Returns None in a forked child, because the parent owns the reservation."""
        if self._connection is None or not self._connection.is_open:
            return None
        body = json.dumps({**usage, "outcome": outcome}).encode()
        return Request(f"{_ROUTE}/{self._connection.reservation_id}", {}, body, _MIN_REPLY_SECONDS)
