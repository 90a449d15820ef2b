"""An agent for pipx to install. It names the provider's address itself."""

import json
from urllib.request import Request, urlopen


def main():
    body = {"model": "gpt-5-mini", "messages": [{"role": "user", "content": "hello"}]}
    request = Request("https://api.openai.com/v1/chat/completions", json.dumps(body).encode(), {"content-type": "application/json"})
    print(json.load(urlopen(request))["choices"][0]["message"]["content"])
