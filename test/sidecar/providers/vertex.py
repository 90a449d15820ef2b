"""Calls Vertex AI with Google's SDK, configured by the environment alone, and prints the text of each answer."""

import os

from google import genai
from google.oauth2.credentials import Credentials

has_key = "GOOGLE_API_KEY" in os.environ
client = genai.Client(credentials=None if has_key else Credentials("test-key"))
print(client.models.generate_content(model="gemini-2.5-flash", contents="hi").text)
print("".join(chunk.text for chunk in client.models.generate_content_stream(model="gemini-2.5-flash", contents="hi")))
