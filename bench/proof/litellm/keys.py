"""Stands in for LiteLLM's Postgres, whose client (Prisma) downloads its engine from outside the package registries.

With a database, LiteLLM reads a key with its budget from there, starts the key's counter at its recorded spend, and turns on
cost tracking. This file does these three things. Estimating, reserving, settling and denying are LiteLLM's own code, on Redis.
"""

from fastapi import Request
from litellm.proxy._types import UserAPIKeyAuth
from litellm.proxy.hooks.proxy_track_cost_callback import ProxyDBLogger
from litellm.proxy.proxy_server import spend_counter_store
from litellm.redis.stores.spend_counters.types import key_counter

cost_tracking = ProxyDBLogger()
counted: set[str] = set()


async def authenticate(request: Request, api_key: str) -> UserAPIKeyAuth:
    """Every key has the same budget, as after `/key/generate` with `max_budget`."""
    key = UserAPIKeyAuth(api_key=api_key, max_budget=$BUDGET_DOLLARS)
    if api_key not in counted:
        # Fail-closed enforcement denies a key that has no counter.
        await spend_counter_store.increment(key_counter(key.token), 0.0)
        counted.add(api_key)
    return key
