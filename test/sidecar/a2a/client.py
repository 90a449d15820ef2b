"""Sends a message through each URL with the official client, and prints what it got as JSON lines.

Each argument is BINDING,MODE,URL, where MODE is send or stream.
"""

import asyncio
import json
import sys

from a2a.client import ClientConfig, create_client
from a2a.types import Message, Part, Role, SendMessageRequest


async def send(binding: str, mode: str, url: str) -> dict:
    config = ClientConfig(streaming=mode == "stream", supported_protocol_bindings=[binding])
    client = await create_client(url, config)
    request = SendMessageRequest(message=Message(message_id="1", role=Role.ROLE_USER, parts=[Part(text="hello")]))
    try:
        return {"reply": [event.message.parts[0].text async for event in client.send_message(request)]}
    except Exception as error:
        response = getattr(error.__cause__, "response", None)
        return {
            "error": type(error).__name__,
            "message": str(error),
            "data": getattr(error, "data", None),
            "reason": None if response is None else response.headers.get("flyball-reason"),
        }
    finally:
        await client.close()


async def main() -> None:
    for argument in sys.argv[1:]:
        print(json.dumps(await send(*argument.split(","))))


asyncio.run(main())
