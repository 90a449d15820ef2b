"""The routes of examples/service/service.py, with LangGraph, and with a refund in a function of its own."""

import os
import sqlite3
import uuid

import httpx2
import redis
from fastapi import Body, FastAPI
from flyball_client import DeniedError, limited
from langchain_core.runnables import RunnableConfig
from langchain_core.tools import tool
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.types import Command, Send, interrupt

store = redis.from_url(os.environ["STORE_URL"], decode_responses=True)
model = ChatOpenAI(model="gpt-5-mini", use_responses_api=False)


@limited("refund", user=lambda caller, **_: caller["user"], session=lambda caller, **_: caller["thread_id"], cost_usd=0,
         args=lambda _, **arguments: arguments)
def pay(caller: dict[str, str], **arguments: object) -> str:
    headers = {"authorization": f"Bearer {os.environ['PAYMENTS_KEY']}"}
    return httpx2.post(f"{os.environ['PAYMENTS_URL']}/refund", json=arguments, headers=headers).raise_for_status().text


@tool
def refund(order: str, amount: float, config: RunnableConfig, reason: str = "goodwill") -> str:
    """Pays back an amount for an order."""
    while True:
        try:
            return pay(config["configurable"], order=order, amount=amount, reason=reason)
        except DeniedError as denial:
            if denial.reason != "APPROVAL_PENDING":
                return str(denial)
            interrupt(denial.approval_id)


def ask_model(state: MessagesState, config: RunnableConfig) -> MessagesState:
    caller = config["configurable"]
    headers = {"flyball-user": caller["user"], "flyball-session": caller["thread_id"]}
    return {"messages": [model.bind_tools([refund]).invoke(state["messages"], extra_headers=headers)]}


def to_tools(state: MessagesState) -> list[Send] | str:
    """Gives each call a task of its own, because LangGraph repeats the whole task that was interrupted."""
    return [Send("tools", [call]) for call in state["messages"][-1].tool_calls] or END


builder = StateGraph(MessagesState).add_node("model", ask_model).add_node("tools", ToolNode([refund]))
builder.add_edge(START, "model").add_conditional_edges("model", to_tools).add_edge("tools", "model")
graph = builder.compile(SqliteSaver(sqlite3.connect(os.environ["CHECKPOINTS"], check_same_thread=False)))
app = FastAPI()


def config_of(id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": id, "user": store.get(f"user/{id}")}}


@app.post("/conversations")
def start(user: str = Body(), customer: str = Body()) -> dict[str, object]:
    id = str(uuid.uuid4())
    store.set(f"user/{id}", user)
    return {"id": id}


@app.get("/conversations/{id}")
def show(id: str) -> dict[str, object]:
    state = graph.get_state(config_of(id))
    return {"id": id, "reply": state.values["messages"][-1].content, "pending": bool(state.next or state.interrupts)}


@app.post("/conversations/{id}")
def say(id: str, text: str = Body(embed=True)) -> dict[str, object]:
    with store.lock(f"lock/{id}"):
        graph.invoke({"messages": [("user", text)]}, config_of(id))
    return show(id)


@app.post("/approval-events")
def on_approval_event(type: str = Body(), data: dict[str, str] = Body()) -> None:
    if type != "dev.flyball.approval.decided.v1":
        return
    with store.lock(f"lock/{data['session']}"):
        config = config_of(data["session"])
        if waiting := graph.get_state(config).interrupts:
            graph.invoke(Command(resume={each.id: True for each in waiting}), config)
