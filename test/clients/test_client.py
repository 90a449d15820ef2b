# What only the Python client does. limited.system.test.ts runs this with the installed client and a sidecar.
import asyncio
import dataclasses
import datetime
import decimal
import enum
import inspect
import json
import os
import pathlib
import random
import socket
import threading
import typing
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from flyball_client import DeniedError, limited, report_usage
from flyball_client._arguments import encode_arguments, named_arguments


class Wrapper(unittest.TestCase):
    def test_has_what_frameworks_inspect(self):
        async def search(query: "str", limit: typing.Annotated[int, "how many"] = 3) -> "list[str]":
            """Searches."""
            return [query] * limit

        wrapped = limited("search", search)
        for read in (inspect.signature, inspect.getdoc, typing.get_type_hints, inspect.iscoroutinefunction):
            self.assertEqual(read(wrapped), read(search))
        self.assertEqual((wrapped.__name__, asyncio.run(wrapped("a", 1))), ("search", ["a"]))

    def test_works_as_a_method_and_in_threads(self):
        class Tools:
            @limited("double")
            def double(self, number):
                return 2 * number

        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(pool.map(Tools().double, range(40))), list(range(0, 80, 2)))

    def test_on_denied_answers_only_its_own_denial(self):
        self.assertRegex(limited("delete_file", print, on_denied=str)(), r"^\[FORBIDDEN ")
        with self.assertRaises(DeniedError):
            limited("outer", limited("delete_file", print), on_denied=str)()

    def test_rejects_work_that_would_run_after_its_call(self):
        with self.assertRaisesRegex(TypeError, "generator"):
            limited("rows", lambda: (yield))
        with self.assertRaisesRegex(TypeError, "coroutine"):
            limited("nap", lambda: asyncio.sleep(0))()

    def test_rejects_wrong_values(self):
        self.assertRaises(TypeError, limited, print)
        self.assertRaises(ValueError, limited, "a", timeout=float("nan"))
        self.assertRaises(ValueError, limited("a", print, user_token="a\r\nb: c"))
        self.assertRaises(ValueError, report_usage, cost_usd=-1)


class Arguments(unittest.TestCase):
    def test_are_named_and_converted_or_left_out(self):
        context = dataclasses.make_dataclass("Context", ["key"])("secret")
        more = {
            "day": datetime.date(2026, 1, 2),
            "path": pathlib.PurePosixPath("/a"),
            "mode": enum.Enum("Mode", {"FAST": "fast"}).FAST,
            "tags": {"b", "a"},
            "ratio": float("nan"),
        }
        named = named_arguments(lambda self, ctx, amount, unset=1, **rest: None)(0, context, decimal.Decimal("1.5"), **more)
        self.assertEqual(
            json.loads(encode_arguments(named)),
            {"amount": 1.5, "day": "2026-01-02", "path": "/a", "mode": "fast", "tags": ["a", "b"]},
        )


class Replies(unittest.TestCase):
    def test_a_damaged_denial_stays_a_denial(self):
        facts = {"class": "THROTTLED", "reason": "R", "retryable": True, "retryAfterMs": 201, "decisionId": "d"}
        whole = b"HTTP/1.1 429 Too Many Requests\r\n\r\n" + json.dumps({"detail": "x", "flyball": facts}).encode()
        chance = random.Random(1)
        replies = [whole[:at] for at in range(len(whole))]
        replies += [whole[:at] + chance.randbytes(1) + whole[at + 1 :] for at in range(len(whole))]

        def serve(server):
            for reply in replies:
                with server.accept()[0] as connection:
                    connection.recv(65_536)
                    connection.sendall(reply)

        with socket.create_server(("127.0.0.1", 0)) as server:
            threading.Thread(target=serve, args=[server], daemon=True).start()
            with mock.patch.dict(os.environ, FLYBALL_URL=f"http://127.0.0.1:{server.getsockname()[1]}"):
                for _ in replies:
                    self.assertRaises(DeniedError, limited("a", self.fail, timeout=0))


unittest.main()
