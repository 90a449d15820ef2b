"""office.ts on the Python SDK: over stdio, or with the argument `http` on a port that it prints."""

import socket
import sys

import uvicorn
from mcp.server.mcpserver import MCPServer

server = MCPServer("office", log_level="ERROR")
ran = []


@server.tool()
def delete_file(to: str) -> str:
    ran.append(f"delete_file {to}")
    return "done"


@server.tool()
def send_email(to: str) -> str:
    ran.append(f"send_email {to}")
    return "done"


@server.tool()
def history() -> str:
    seen = ", ".join(ran)
    ran.clear()
    return seen


@server.resource("office://notes")
def notes() -> str:
    return ""


if sys.argv[1:] == ["http"]:
    listener = socket.create_server(("127.0.0.1", 0))
    print(listener.getsockname()[1], flush=True)
    uvicorn.Server(uvicorn.Config(server.streamable_http_app(), log_level="error")).run([listener])
else:
    server.run()
