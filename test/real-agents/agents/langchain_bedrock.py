from langchain.agents import create_agent
from langchain_aws import ChatBedrockConverse

agent = create_agent(ChatBedrockConverse(model="eu.anthropic.claude-sonnet-5-5"), tools=[])
print(agent.invoke({"messages": [{"role": "user", "content": "hello"}]})["messages"][-1].text)
