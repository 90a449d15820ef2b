"""A client on the Python SDK that prints what it saw. Arguments: MODE CALLS (URL | COMMAND...)."""

import asyncio
import json
import sys

from mcp import Client, StdioServerParameters


async def visit(mode, calls, target, *args):
    server = StdioServerParameters(command=target, args=list(args)) if args else target
    async with Client(server, mode=mode) as client:
        tools = (await client.list_tools()).tools
        results = [await client.call_tool(**call) for call in json.loads(calls)]
        return {
            "tools": [tool.name for tool in tools],
            "results": [result.model_dump(by_alias=True) for result in results],
            "resources": [str(each.uri) for each in (await client.list_resources()).resources],
            "limits": (await client.read_resource("flyball://limits")).contents[0].model_dump(mode="json"),
        }


print(json.dumps(asyncio.run(visit(*sys.argv[1:]))))
