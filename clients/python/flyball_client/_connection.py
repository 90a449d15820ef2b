"""Sends one request to the sidecar on a dedicated connection.

`http.client` cannot be awaited, and only a small subset of HTTP is needed: the sidecar closes the connection
after each response, unless the response opens a reservation.
"""

import asyncio
import contextlib
import os
import re
import socket
import time
import weakref
from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import SplitResult

_MAX_REPLY_BYTES = 65_536
_RESERVED = re.compile(rb"HTTP/1\.1 201 .*\r\nreservation-id: ([\w-]+)\r\n", re.DOTALL)

_sockets: "weakref.WeakSet[socket.socket]" = weakref.WeakSet()


def _close_inherited() -> None:
    # Otherwise a forked child would keep its parent's reservations open after the parent exits.
    for inherited in list(_sockets):
        inherited.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)


class Request(NamedTuple):
    """A POST request. `path` is relative to the sidecar URL, and `timeout` is in seconds."""

    path: str
    headers: Mapping[str, str]
    body: bytes
    timeout: float


class Connection:
    """Sends one request. Both methods raise an OSError if no complete response arrives."""

    def __init__(self, sidecar: SplitResult) -> None:
        self._sidecar = sidecar
        self._address = (sidecar.hostname, sidecar.port or 80)
        self._socket = socket.socket(socket.AF_INET6 if "[" in sidecar.netloc else socket.AF_INET)
        _sockets.add(self._socket)
        self._reply = b""

    @property
    def is_open(self) -> bool:
        """Whether the socket is open. False after `close`, and in a forked child."""
        return self._socket.fileno() >= 0

    @property
    def reservation_id(self) -> str | None:
        """The id of the reservation that the response opened, if any. The reservation lasts until `close`."""
        head, end, _ = self._reply.partition(b"\r\n\r\n")
        found = _RESERVED.match(head + end) if end else None
        return found[1].decode() if found else None

    @property
    def body(self) -> bytes:
        return self._reply.partition(b"\r\n\r\n")[2]

    def post(self, request: Request) -> None:
        deadline = time.monotonic() + request.timeout
        self._socket.settimeout(request.timeout)
        self._socket.connect(self._address)
        self._socket.sendall(self._encode(request))
        while self._needs_more(self._socket.recv(_MAX_REPLY_BYTES)):
            self._socket.settimeout(max(0.001, deadline - time.monotonic()))

    async def post_async(self, request: Request) -> None:
        loop = asyncio.get_running_loop()
        self._socket.setblocking(False)

        async def exchange() -> None:
            await loop.sock_connect(self._socket, self._address)
            await loop.sock_sendall(self._socket, self._encode(request))
            while self._needs_more(await loop.sock_recv(self._socket, _MAX_REPLY_BYTES)):
                pass

        # Before Python 3.12, `wait_for` loses a cancellation that arrives at the same time as the result.
        task = loop.create_task(exchange())
        try:
            done, _ = await asyncio.wait([task], timeout=request.timeout)
        finally:
            if task.cancel():
                # Unregister the descriptor before it is closed and another socket reuses its number.
                with contextlib.suppress(NotImplementedError):
                    loop.remove_reader(self._socket)
                    loop.remove_writer(self._socket)
            elif not task.cancelled():
                task.exception()  # Mark the exception as retrieved, in case the caller was cancelled.
        if not done:
            raise TimeoutError(f"no response within {request.timeout} s")
        task.result()

    def close(self) -> None:
        self._socket.close()

    def _encode(self, request: Request) -> bytes:
        headers = {
            "host": self._sidecar.netloc,
            "connection": "close",
            "user-agent": "flyball-client (Python)",
            "content-type": "application/json",
            "content-length": str(len(request.body)),
            **request.headers,
        }
        lines = [f"POST {self._sidecar.path.rstrip('/')}{request.path} HTTP/1.1", *map(": ".join, headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + request.body

    def _needs_more(self, received: bytes) -> bool:
        self._reply += received
        return bool(received) and self.reservation_id is None and len(self._reply) < _MAX_REPLY_BYTES
