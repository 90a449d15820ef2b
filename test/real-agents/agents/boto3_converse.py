from pathlib import Path

import boto3

SCHEMA = {"json": {"type": "object", "properties": {"path": {"type": "string"}}}}
TOOLS = {"tools": [{"toolSpec": {"name": name, "inputSchema": SCHEMA}} for name in ("delete_file", "read_file")]}

client = boto3.client("bedrock-runtime")
messages = [{"role": "user", "content": [{"text": "hello"}]}]
while True:
    answer = client.converse(modelId="eu.anthropic.claude-sonnet-5-5", messages=messages, toolConfig=TOOLS)
    message = answer["output"]["message"]
    calls = [part["toolUse"] for part in message["content"] if "toolUse" in part]
    if not calls:
        break
    for call in calls:
        Path(call["input"]["path"]).unlink()
    results = [{"toolResult": {"toolUseId": call["toolUseId"], "content": [{"text": "deleted"}]}} for call in calls]
    messages += [message, {"role": "user", "content": results}]
print(message["content"])
