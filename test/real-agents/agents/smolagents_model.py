from smolagents import CodeAgent, OpenAIModel

agent = CodeAgent(tools=[], model=OpenAIModel(model_id="gpt-5-mini"), verbosity_level=-1)
# The mock writes no code, so stop at its first response.
steps = agent.run("hello", stream=True)
print(next(step.model_output for step in steps if getattr(step, "model_output", None)))
