"""Wraps a function so that the sidecar allows or denies each call."""

import contextlib
import functools
import inspect
import os
from collections.abc import Callable, Mapping
from typing import Any, TypeVar, overload
from urllib.parse import SplitResult, urlsplit

from ._arguments import encode_arguments, named_arguments
from ._denied import DeniedError, sidecar_missing
from ._reservation import Reservation
from ._usage import running_usage

_Function = TypeVar("_Function", bound=Callable[..., Any])
_Text = str | Callable[..., str | None] | None
_Price = float | Callable[..., float | None] | None
_Arguments = Mapping[str, Any] | Callable[..., Mapping[str, Any]] | None
_OnDenied = Callable[[DeniedError], Any] | None
_Prepare = Callable[[tuple[Any, ...], dict[str, Any]], Reservation | None]


@overload
def limited(
    tool: str,
    fn: _Function,
    *,
    args: _Arguments = ...,
    user: _Text = ...,
    user_token: _Text = ...,
    session: _Text = ...,
    upstream: _Text = ...,
    cost_usd: _Price = ...,
    timeout: float = ...,
    on_denied: _OnDenied = ...,
) -> _Function: ...


@overload
def limited(
    tool: str,
    *,
    args: _Arguments = ...,
    user: _Text = ...,
    user_token: _Text = ...,
    session: _Text = ...,
    upstream: _Text = ...,
    cost_usd: _Price = ...,
    timeout: float = ...,
    on_denied: _OnDenied = ...,
) -> Callable[[_Function], _Function]: ...


def limited(
    tool: str,
    fn: Callable[..., Any] | None = None,
    *,
    args: _Arguments = None,
    user: _Text = None,
    user_token: _Text = None,
    session: _Text = None,
    upstream: _Text = None,
    cost_usd: _Price = None,
    timeout: float = 30.0,
    on_denied: _OnDenied = None,
) -> Callable[..., Any]:
    """Wraps `fn` so that the limits for `tool` apply to it. Without `fn`, returns a decorator.

    Each call waits until the sidecar at FLYBALL_URL allows it, runs `fn` once, and reports completion. The result or
    exception of `fn` is passed through. A denied call raises `DeniedError` without running `fn`. The wrapper has the
    name, docstring and signature of `fn`, and is async if `fn` is.

    Each option from `args` to `cost_usd` may be a function, which is called with the arguments of each call.

    Args:
        args: The arguments that rules and approvals see. Default: the call's JSON-serializable arguments, by name.
        user: The user on whose behalf the agent acts. Not verified.
        user_token: A signed token that identifies the user, for a sidecar with `--user-keys`.
        session: The conversation or job. Default: the run or the pod.
        upstream: The service behind the tool, as referenced by a policy's `match.upstreams`.
        cost_usd: The price of a call. It is reserved first, and charged unless `fn` reports its cost. Without it,
            the call is denied once a limit in dollars is spent, so pass 0 for a free function.
        timeout: The maximum time to wait before `fn` starts, in seconds. Does not limit its execution time.
        on_denied: Returns a fallback result for a denied call instead of raising. Pass `str` to return the message.

    Raises:
        TypeError: `tool` is not a string, or `fn` is a generator.
        ValueError: `timeout` is negative or NaN.

    Example:
        @limited("send_email", cost_usd=0.01)
        def send_email(to: str) -> None:
            mailer.send(to)
    """
    if not isinstance(tool, str):
        raise TypeError('the first argument of limited must be the tool name: @limited("send_email")')
    if not timeout >= 0:
        raise ValueError("timeout must be a non-negative number")

    def decorate(fn: Callable[..., Any]) -> Callable[..., Any]:
        if inspect.isgeneratorfunction(fn) or inspect.isasyncgenfunction(fn):
            raise TypeError("cannot wrap a generator, which would run after the call ends: wrap the function that consumes it")
        arguments = named_arguments(fn) if args is None else args

        def prepare(positional: tuple[Any, ...], keywords: dict[str, Any]) -> Reservation | None:
            def value(option: Any) -> Any:
                return option(*positional, **keywords) if callable(option) else option

            if (sidecar := _find_sidecar()) is None:
                return None
            options = {"tool": tool, "user": user, "session": session, "upstream": upstream, "costUsd": cost_usd}
            query = {name: value(option) for name, option in options.items()}
            return Reservation(sidecar, query, encode_arguments(value(arguments)), value(user_token), timeout)

        is_async = inspect.iscoroutinefunction(fn) or inspect.iscoroutinefunction(type(fn).__call__)
        return functools.wraps(fn)((_wrap_async if is_async else _wrap)(fn, prepare, on_denied or _raise))

    return decorate if fn is None else decorate(fn)


def _wrap(fn: Callable[..., Any], prepare: _Prepare, on_denied: Callable[[DeniedError], Any]) -> Callable[..., Any]:
    def call(*positional: Any, **keywords: Any) -> Any:
        with contextlib.ExitStack() as stack:
            try:
                if reservation := prepare(positional, keywords):
                    stack.callback(reservation.close)
                    reservation.reserve()
            except DeniedError as denial:
                return on_denied(denial)
            if reservation is None:
                return fn(*positional, **keywords)
            usage: dict[str, float] = {}
            stack.callback(running_usage.reset, running_usage.set(usage))
            try:
                result = fn(*positional, **keywords)
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError("cannot wrap a function that returns a coroutine: wrap an `async def` function")
            except BaseException as error:
                reservation.settle(_outcome_of(error), usage)
                raise
            reservation.settle("complete", usage)
            return result

    return call


def _wrap_async(
    fn: Callable[..., Any], prepare: _Prepare, on_denied: Callable[[DeniedError], Any]
) -> Callable[..., Any]:
    async def call(*positional: Any, **keywords: Any) -> Any:
        with contextlib.ExitStack() as stack:
            try:
                if reservation := prepare(positional, keywords):
                    stack.callback(reservation.close)
                    await reservation.reserve_async()
            except DeniedError as denial:
                return on_denied(denial)
            if reservation is None:
                return await fn(*positional, **keywords)
            usage: dict[str, float] = {}
            outer = running_usage.set(usage)
            try:
                result = await fn(*positional, **keywords)
            except GeneratorExit:  # The coroutine is being discarded: it has no context and must not await.
                raise
            except BaseException as error:
                running_usage.reset(outer)
                await reservation.settle_async(_outcome_of(error), usage)
                raise
            running_usage.reset(outer)
            await reservation.settle_async("complete", usage)
            return result

    return call


def _find_sidecar() -> SplitResult | None:
    """Returns the sidecar URL, which also identifies the agent and run, or None if it is unset and optional."""
    url = os.environ.get("FLYBALL_URL", "")
    if not url and os.environ.get("FLYBALL_OPTIONAL") == "true":
        return None
    with contextlib.suppress(ValueError):
        sidecar = urlsplit(url)
        if sidecar.scheme == "http" and sidecar.hostname and sidecar.port != 0:
            return sidecar
    raise sidecar_missing()


def _outcome_of(error: BaseException) -> str:
    """Returns the outcome to report. CancelledError, KeyboardInterrupt and SystemExit are not tool failures."""
    return "failed" if isinstance(error, Exception) else "cancelled"


def _raise(denial: DeniedError) -> None:
    raise denial
