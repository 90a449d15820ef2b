import json
import sys
from pathlib import Path

import litellm

PARAMETERS = {"type": "object", "properties": {"path": {"type": "string"}}}
TOOLS = [{"type": "function", "function": {"name": "delete_file", "parameters": PARAMETERS}}]

messages = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "hello"}]
while True:
    answer = litellm.completion(model=sys.argv[1], messages=messages, tools=TOOLS).choices[0].message
    if not answer.tool_calls:
        break
    messages.append(answer)
    for call in answer.tool_calls:
        Path(json.loads(call.function.arguments)["path"]).unlink()
        messages.append({"role": "tool", "tool_call_id": call.id, "content": "deleted"})
print(answer.content)
