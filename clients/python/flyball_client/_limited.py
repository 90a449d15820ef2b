"""Wraps a function, so that each of its calls is decided by the sidecar."""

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
    """Returns `fn` under the limits of the tool `tool`. Without `fn`, returns a decorator.

    Each call waits until the sidecar of FLYBALL_URL allows it, runs `fn` once, and reports its end. It then returns or
    raises what `fn` did. If `fn` is not run, it raises a `DeniedError`. The wrapper has the name, docstring and
    signature of `fn`, and is async if `fn` is.

    Each of `args` to `cost_usd` may be a function, which is called with the arguments of each call.

    Args:
        args: The arguments that rules and approvals see. Default: those of the call that have a JSON form, by name.
        user: The user for whom the agent works; unverified.
        user_token: A signed token that names the user, for a sidecar with `--user-keys`.
        session: The conversation or job. Default: the run or the pod.
        upstream: The service behind the tool, as policies name it in `match.upstreams`.
        cost_usd: The price of a call. It is reserved first, and charged unless `fn` reports its cost.
        timeout: The longest wait until `fn` starts, in seconds. It does not bound `fn`.
        on_denied: Makes the result of a denied call, in place of raising. `str` returns the text for the model.
    """
    if not isinstance(tool, str):
        raise TypeError('limited takes the name of the tool first: @limited("send_email")')
    if not timeout >= 0:
        raise ValueError("timeout must be a number of at least 0")

    def decorate(fn: Callable[..., Any]) -> Callable[..., Any]:
        if inspect.isgeneratorfunction(fn) or inspect.isasyncgenfunction(fn):
            raise TypeError("a generator would run after its call has ended: wrap the function that reads it")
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
                    raise TypeError("a coroutine would run after its call has ended: wrap an `async def` function")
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
            except GeneratorExit:  # The coroutine is being discarded: it has no context, and may not wait.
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
    """The URL that names the sidecar, the agent and the run. None if the program may run without a sidecar."""
    url = os.environ.get("FLYBALL_URL", "")
    if not url and os.environ.get("FLYBALL_OPTIONAL") == "true":
        return None
    with contextlib.suppress(ValueError):
        sidecar = urlsplit(url)
        if sidecar.scheme == "http" and sidecar.hostname and sidecar.port != 0:
            return sidecar
    raise sidecar_missing()


def _outcome_of(error: BaseException) -> str:
    """CancelledError, KeyboardInterrupt and SystemExit say nothing about the health of the tool."""
    return "failed" if isinstance(error, Exception) else "cancelled"


def _raise(denial: DeniedError) -> None:
    raise denial
