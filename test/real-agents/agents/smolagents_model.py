from smolagents import OpenAIModel

model = OpenAIModel(model_id="gpt-5-mini")
print(model.generate([{"role": "user", "content": [{"type": "text", "text": "hello"}]}]).content)
