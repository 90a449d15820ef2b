"""boto3 with its default settings. Each argument is ACTION:MODEL. Prints what came of each call, as JSON."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import boto3
from botocore.exceptions import ClientError

client = boto3.client("bedrock-runtime")
MESSAGES = [{"role": "user", "content": [{"text": "hello"}]}]
BODY = json.dumps({"anthropic_version": "bedrock-2023-05-31", "max_tokens": 99, "messages": [{"role": "user", "content": "hello"}]})


def ask(action, model):
    if action == "converse":
        response = client.converse(modelId=model, messages=MESSAGES)
        return response, response["output"]
    if action == "converse_stream":
        response = client.converse_stream(modelId=model, messages=MESSAGES)
        return response, list(response["stream"])
    if action == "invoke_model":
        response = client.invoke_model(modelId=model, body=BODY)
        return response, json.load(response["body"])
    response = client.invoke_model_with_response_stream(modelId=model, body=BODY)
    return response, [json.loads(event["chunk"]["bytes"]) for event in response["body"]]


def run(argument):
    try:
        response, answer = ask(*argument.split(":", 1))
        outcome = {"text": json.dumps(answer)}
    except ClientError as error:
        response = error.response
        outcome = {"error": response["Error"]["Code"], "text": response["Error"]["Message"]}
    return outcome | {"attempts": 1 + response.get("ResponseMetadata", {}).get("RetryAttempts", 0)}


with ThreadPoolExecutor(16) as pool:
    print(json.dumps(list(pool.map(run, sys.argv[1:]))))
