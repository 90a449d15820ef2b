from agents import Agent, Runner, set_tracing_disabled

set_tracing_disabled(True)
print(Runner.run_sync(Agent(name="a", instructions="Be short.", model="gpt-5-mini"), "hello").final_output)
