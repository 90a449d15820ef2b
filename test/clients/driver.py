# Makes the calls of its second argument with the installed Python client; the first is `sync` or `async`. The contract
# is in drivers.ts.
import asyncio
import json
import os
import pickle
import signal
import sys

from flyball_client import DeniedError, limited, report_usage

USAGE = {"computeMs": "compute_ms", "costUsd": "cost_usd", "inputTokens": "input_tokens", "outputTokens": "output_tokens"}


def say(event):
    print(json.dumps(event), flush=True)


def fork(does):
    if os.fork() == 0:
        say({"result": limited("child", lambda: "done")(), "runs": 1})
        if does == "fork-and-stay":
            say({"pid": os.getpid()})
            signal.pause()
        sys.exit()  # Unwinds through the wrapper of the parent's call.
    os.wait()


def call(tool, args={}, usage=None, does=None, timeoutMs=30_000, userToken=None, costUsd=None, **options):
    runs = 0

    def fn(**_):
        nonlocal runs
        runs += 1
        for _ in range(2 if usage else 0):
            report_usage(**{USAGE[name]: amount for name, amount in usage.items()})
        if does in ("fork", "fork-and-stay"):
            fork(does)
        if does in ("block", "fork"):
            say("running")
            os.read(0, 1)
        if does == "throw":
            raise ValueError("own")
        if does == "cancel" and sys.argv[1] == "sync":
            raise KeyboardInterrupt
        return "done"

    async def async_fn(**_):
        result = fn()
        if does == "cancel":
            asyncio.current_task().cancel()
            await asyncio.Event().wait()
        return result

    async def main():
        if does == "leave":
            task = asyncio.current_task()
            asyncio.get_running_loop().add_reader(0, lambda: os.read(0, 1) and task.cancel())
        return await wrap(async_fn)(**args)

    wrap = limited(tool, timeout=timeoutMs / 1000, user_token=userToken, cost_usd=costUsd, **options)
    try:
        return {"result": wrap(fn)(**args) if sys.argv[1] == "sync" else asyncio.run(main()), "runs": runs}
    except DeniedError as raised:
        error = pickle.loads(pickle.dumps(raised))  # As a pool of processes passes it on.
        denied = {
            "message": str(error),
            "class": error.deny_class,
            "reason": error.reason,
            "retryable": error.retryable,
            "retryAfterMs": error.retry_after and round(error.retry_after * 1000),
            "decisionId": error.decision_id,
        }
        return {"denied": denied, "runs": runs}
    except (KeyboardInterrupt, asyncio.CancelledError):
        return {"error": "cancelled", "runs": runs}
    except ValueError as error:
        return {"error": str(error), "runs": runs}


async def storm(tool, count):
    """Each call fails, or is cancelled at some point between its start and its end."""
    runs = [0] * count
    numbers = iter(range(count))

    @limited(tool)
    async def fail(at):
        runs[at] += 1
        await asyncio.sleep(0)
        raise ValueError("own")

    async def work():
        ended = 0
        for at in numbers:
            task = asyncio.create_task(fail(at))
            if at % 2:
                asyncio.get_running_loop().call_later(at % 23 / 1000, task.cancel)
            try:
                await task
            except (ValueError, asyncio.CancelledError):
                ended += 1
        return ended

    return {"result": sum(await asyncio.gather(*(work() for _ in range(16)))), "runs": max(runs)}


for each in json.loads(sys.argv[2]):
    say(asyncio.run(storm(**each)) if "count" in each else call(**each))
