"""Makes calls with the official SDKs, all at once, and prints the error of each as [status, text].

The input is a list of calls in JSON. Each SDK has its default retries.
"""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import httpx
from anthropic import AnthropicVertex
from google import genai
from openai import AzureOpenAI, OpenAI

KEY = "test-key"
# Loading certificates for each of many clients takes seconds, and no call uses TLS.
OPENAI = OpenAI(api_key=KEY, base_url="http://127.0.0.1:1")
AZURE = AzureOpenAI(api_key=KEY, api_version="2024-10-21", base_url="http://127.0.0.1:1")
CLAUDE = AnthropicVertex(project_id="acme", region="global", access_token=KEY, base_url="http://127.0.0.1:1")
HTTP = httpx.Client()


def chat(client, variable, ending, env, prompt, headers):
    messages = [{"role": "user", "content": prompt}]
    completions = client.with_options(base_url=env[variable] + ending).chat.completions
    completions.create(model="prod", messages=messages, extra_headers=headers)


def claude(env, prompt, headers):
    messages = [{"role": "user", "content": prompt}]
    client = CLAUDE.with_options(base_url=env["ANTHROPIC_VERTEX_BASE_URL"])
    client.messages.create(model="claude-opus-4-6", max_tokens=50, messages=messages, extra_headers=headers)


def gemini(env, prompt, headers):
    options = {"base_url": env["GOOGLE_VERTEX_BASE_URL"], "headers": headers, "httpx_client": HTTP}
    client = genai.Client(vertexai=True, api_key=KEY, http_options=options)
    client.models.generate_content(model="gemini-2.5-flash", contents=prompt)


SDKS = {
    "Gemini on Vertex": gemini,
    "Claude on Vertex": claude,
    "Azure": partial(chat, AZURE, "AZURE_OPENAI_ENDPOINT", "/openai"),
    "Groq": partial(chat, OPENAI, "GROQ_BASE_URL", "/openai/v1"),
    "Mistral": partial(chat, OPENAI, "MISTRAL_BASE_URL", ""),
    "OpenRouter": partial(chat, OPENAI, "OPENROUTER_API_BASE", ""),
    "xAI": partial(chat, OPENAI, "XAI_API_BASE", ""),
    "vLLM": partial(chat, OPENAI, "VLLM_BASE_URL", ""),
    "OpenAI on Ollama": partial(chat, OPENAI, "OLLAMA_BASE_URL", ""),
}


def error_of(call):
    try:
        SDKS[call["name"]](call["env"], call["prompt"], call["headers"])
    except Exception as error:
        return [getattr(error, "status_code", None) or getattr(error, "code", None), str(error)]
    return [200, ""]


calls = json.load(sys.stdin)
with ThreadPoolExecutor(len(calls)) as pool:
    json.dump(list(pool.map(error_of, calls)), sys.stdout)
