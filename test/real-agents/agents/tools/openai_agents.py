import asyncio

from agents import Agent, Runner, function_tool, set_tracing_disabled
from file_tools import delete_file, read_file


async def main():
    agent = Agent(name="a", model="gpt-5-mini", tools=[function_tool(delete_file), function_tool(read_file)])
    result = Runner.run_streamed(agent, "hello")
    async for _ in result.stream_events():
        pass
    print(result.final_output)


set_tracing_disabled(True)
asyncio.run(main())
