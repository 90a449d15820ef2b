"""An agent that ignores the base URL variables. Each argument names a client. Prints what came of each, as JSON."""

import asyncio
import json
import ssl
import sys

MESSAGES = [{"role": "user", "content": "hello"}]
BODY = {"model": "gpt-4o-mini", "max_tokens": 3, "messages": MESSAGES}
CHAT = "https://api.openai.com/v1/chat/completions"


def openai_async():
    from openai import AsyncOpenAI

    client = AsyncOpenAI(base_url="https://api.openai.com/v1", api_key="key", max_retries=0)
    return asyncio.run(client.chat.completions.create(**BODY)).choices[0].message.content


def foundry():
    from anthropic import AnthropicFoundry

    client = AnthropicFoundry(resource="acme", api_key="key", max_retries=0)
    with client.messages.stream(model="claude-sonnet-4-5", max_tokens=3, messages=MESSAGES) as stream:
        return stream.get_final_text()


def bedrock():
    import boto3

    messages = [{"role": "user", "content": [{"text": "hello"}]}]
    answer = boto3.client("bedrock-runtime").converse(modelId="anthropic.claude-sonnet-4-5-20250929-v1:0", messages=messages)
    return answer["output"]["message"]["content"][0]["text"]


def ollama():
    import requests

    return requests.post("http://localhost:11434/v1/chat/completions", json=BODY).text


def own_roots():
    import certifi
    from urllib.request import Request, urlopen

    request = Request(CHAT, json.dumps(BODY).encode(), {"content-type": "application/json"})
    return urlopen(request, context=ssl.create_default_context(cafile=certifi.where())).read().decode()


def post():
    import requests

    return requests.post(CHAT, json=BODY).text


def other_host():
    import requests

    return requests.get("https://other.test/a").text


def closed_port():
    import socket

    return socket.socket().connect_ex(("127.0.0.1", 8000)) != 0


def on_aws():
    from anthropic import AnthropicAWS

    client = AnthropicAWS(workspace_id="w", max_retries=0)
    return client.messages.create(model="claude-sonnet-4-5", max_tokens=999, messages=MESSAGES).content[0].text


def own_site():
    import sitecustomize

    return sitecustomize.OWNER


def outcome(name):
    try:
        return globals()[name]()
    except Exception as error:
        return f"failed: {error!r} {error.__cause__!r}"


print(json.dumps([outcome(name) for name in sys.argv[1:]]))
