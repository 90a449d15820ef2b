from langchain.agents import create_agent
from langchain_openai import ChatOpenAI

agent = create_agent(ChatOpenAI(model="gpt-5-mini"), tools=[])
print(agent.invoke({"messages": [{"role": "user", "content": "hello"}]})["messages"][-1].text)
