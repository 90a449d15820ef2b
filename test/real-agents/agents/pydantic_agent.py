from pydantic_ai import Agent

print(Agent("openai:gpt-5-mini").run_sync("hello").output)
