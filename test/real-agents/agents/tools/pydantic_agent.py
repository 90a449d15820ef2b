import sys

from file_tools import delete_file, read_file
from pydantic_ai import Agent

MODELS = {
    "Anthropic": "anthropic:claude-haiku-4-5",
    "Responses": "openai-responses:gpt-5-mini",
    "Gemini": "google:gemini-3-flash",
}
print(Agent(MODELS[sys.argv[1]], tools=[delete_file, read_file]).run_sync("hello").output)
