import sys

from file_tools import delete_file, read_file
from langchain.chat_models import init_chat_model
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition

MODELS = {
    "Anthropic": {"model": "anthropic:claude-haiku-4-5"},
    "chat": {"model": "openai:gpt-5-mini", "use_responses_api": False},
    "Responses": {"model": "openai:gpt-5-mini", "use_responses_api": True},
}
tools = [delete_file, read_file]
model = init_chat_model(**MODELS[sys.argv[1]], streaming=True).bind_tools(tools)

graph = StateGraph(MessagesState)
graph.add_node("model", lambda state: {"messages": [model.invoke(state["messages"])]})
graph.add_node("tools", ToolNode(tools))
graph.add_edge(START, "model")
graph.add_conditional_edges("model", tools_condition)
graph.add_edge("tools", "model")
print(graph.compile().invoke({"messages": [("user", "hello")]})["messages"][-1].text)
