"""A support service for many users, with Pydantic AI. The guide is docs/guides/service.md.

Any replica can continue any conversation, because Valkey has them all.
"""

import contextlib
import os
import uuid
from collections.abc import AsyncIterator

import httpx2
import redis.asyncio as redis
from fastapi import Body, FastAPI, HTTPException
from pydantic import BaseModel
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    DeferredToolRequests,
    DeferredToolResults,
    ModelHTTPError,
    ModelMessage,
    RunContext,
    capture_run_messages,
)

KEEP_SECONDS = 30 * 86_400
TURN_SECONDS = 600

store = redis.from_url(os.environ["STORE_URL"])
# The sidecar adds the credential of the payments API, which this container does not have.
payments = httpx2.AsyncClient(base_url=f"{os.environ['FLYBALL_URL']}/upstream/payments", timeout=60)


class Caller(BaseModel):
    """A real service takes these from its own sign-in, and never from the request's body."""

    user: str
    customer: str
    tier: str = "free"


class Conversation(BaseModel):
    id: str
    caller: Caller
    messages: list[ModelMessage] = []
    reply: str = ""
    waiting: list[str] = []
    """The ids of the tool calls that wait for an approver."""

    @property
    def headers(self) -> dict[str, str]:
        """Tell Flyball whose limits a call counts toward. Model calls and tool calls both need them."""
        return {
            "flyball-user": self.caller.user,
            "flyball-session": self.id,
            "flyball-tag-customer": self.caller.customer,
            "flyball-tag-tier": self.caller.tier,
        }

    @property
    def view(self) -> dict[str, object]:
        return {"id": self.id, "reply": self.reply, "pending": bool(self.waiting)}


agent = Agent(
    "openai-chat:gpt-5-mini",
    deps_type=Conversation,
    output_type=[str, DeferredToolRequests],
    instructions="You are the support agent of a shop.",
)


@agent.tool
async def refund(ctx: RunContext[Conversation], order: str, amount: float, reason: str = "goodwill") -> str:
    """Pays back an amount for an order."""
    body = {"order": order, "amount": amount, "reason": reason}
    response = await payments.post("/refund", json=body, headers=ctx.deps.headers)
    match response.headers.get("flyball-reason"):
        case "APPROVAL_PENDING":
            raise ApprovalRequired
        case "APPROVAL_USED":
            return "This refund was already sent to the payments API. Do not send it again."
        case str() if response.status_code < 500:
            return f"The refund was not made. {response.json()['detail']}"
    return response.raise_for_status().text


async def run(conversation: Conversation, text: str | None = None) -> None:
    """Answers a message. Without one, it repeats the waiting calls, and Flyball decides on each."""
    repeated = DeferredToolResults(approvals=dict.fromkeys(conversation.waiting, True))
    with capture_run_messages() as messages:
        try:
            result = await agent.run(
                text,
                deps=conversation,
                message_history=conversation.messages,
                deferred_tool_results=repeated if conversation.waiting else None,
                model_settings={"extra_headers": conversation.headers},
            )
        except ModelHTTPError as error:
            if error.status_code not in (403, 413, 429) or not isinstance(error.body, dict) or "flyball" not in error.body:
                raise
            # A denial ends the turn with the policy's message. The results of its tools are kept.
            conversation.messages, conversation.waiting, conversation.reply = messages, [], error.body["message"]
            return
    conversation.messages = result.all_messages()
    if isinstance(result.output, DeferredToolRequests):
        conversation.waiting = [call.tool_call_id for call in result.output.approvals]
        conversation.reply = "A colleague will review this, and you will get the answer here."
    else:
        conversation.waiting, conversation.reply = [], result.output


async def load(id: str) -> Conversation:
    if (saved := await store.get(f"conversation/{id}")) is None:
        raise HTTPException(404, "conversation not found")
    return Conversation.model_validate_json(saved)


async def save(conversation: Conversation) -> None:
    await store.set(f"conversation/{conversation.id}", conversation.model_dump_json(), ex=KEEP_SECONDS)


@contextlib.asynccontextmanager
async def edit(id: str) -> AsyncIterator[Conversation]:
    """The lock makes a quick verdict wait until the turn that asked for it is saved."""
    async with store.lock(f"lock/{id}", timeout=TURN_SECONDS):
        conversation = await load(id)
        yield conversation
        await save(conversation)


app = FastAPI()


@app.post("/conversations")
async def start(caller: Caller) -> dict[str, object]:
    conversation = Conversation(id=str(uuid.uuid4()), caller=caller)
    await save(conversation)
    return conversation.view


@app.get("/conversations/{id}")
async def show(id: str) -> dict[str, object]:
    return (await load(id)).view


@app.post("/conversations/{id}")
async def say(id: str, text: str = Body(embed=True)) -> dict[str, object]:
    await resume(id)
    async with edit(id) as conversation:
        if conversation.waiting:
            raise HTTPException(409, conversation.reply)
        await run(conversation, text)
    return conversation.view


async def resume(id: str) -> None:
    async with edit(id) as conversation:
        if conversation.waiting:
            await run(conversation)


@app.post("/approval-events")
async def on_approval_event(type: str = Body(), data: dict[str, str] = Body()) -> None:
    """An event only prompts the service to ask again, so a forged or repeated one approves nothing.

    If this fails, Flyball sends the event again.
    """
    id = data.get("session", "")
    if type == "dev.flyball.approval.decided.v1" and await store.exists(f"conversation/{id}"):
        await resume(id)
