"""Uses the sockets of the official Python SDK, and prints the last event of each answer as one line of JSON."""

import sys

from openai import OpenAI

LAST = ("error", "response.completed", "response.done")
client = OpenAI(api_key="key", base_url=sys.argv[1])


def show_last(connection):
    print(next(event for event in connection if event.type in LAST).model_dump_json(warnings=False))


with client.responses.connect() as connection:
    for model in sys.argv[2:]:
        connection.response.create(model=model, input="Go on.")
        show_last(connection)

with client.realtime.connect(model="gpt-realtime") as connection:
    for _ in range(2):
        connection.response.create()
        show_last(connection)
