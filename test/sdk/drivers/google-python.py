"""Drives the PyPI package google-genai. The contract is in contract.ts."""

from typing import Any

import httpx2
from contract import repeat_header, serve_calls
from google import genai
from google.genai import errors, types


# Making a client and its first call take a second each, which would count as waits. Each call sets its own URL; nothing
# listens here.
_NOWHERE = "http://127.0.0.1:1"
_shared = genai.Client(api_key="sdk", http_options=types.HttpOptions(base_url=_NOWHERE))


def call(request: dict[str, Any]) -> dict[str, Any]:
    client = _shared
    if request["repeatedHeader"]:
        hooks = {"request": [repeat_header(request["repeatedHeader"])]}
        options = types.HttpOptions(base_url=_NOWHERE, httpx_client=httpx2.Client(event_hooks=hooks))
        client = genai.Client(api_key=request["apiKey"], http_options=options)
    place = types.HttpOptions(base_url=request["baseUrl"], extra_body=request["extraBody"])
    parameters: dict[str, Any] = {
        "model": request["model"],
        "contents": request["prompt"],
        "config": types.GenerateContentConfig(max_output_tokens=request["maxTokens"], http_options=place),
    }
    try:
        if request["mode"] == "plain":
            return {"text": client.models.generate_content(**parameters).text or "", "pieces": 1}
        pieces = [chunk.text or "" for chunk in client.models.generate_content_stream(**parameters)]
        return {"text": "".join(pieces), "pieces": len(pieces)}
    except errors.APIError as error:
        error.status_code = error.code
        raise


try:
    _shared.models.generate_content(model="none", contents="none")
except httpx2.ConnectError:
    pass
serve_calls(genai.__version__, call)
