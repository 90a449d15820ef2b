"""The same as limited-tool.ts, with the Python client."""

import json
import sys

from flyball_client import limited


@limited("search")
def search(query: str, result: str) -> str:
    return ""


for line in sys.stdin:
    print(search(**json.loads(line)["params"]["arguments"]), flush=True)
