// Uses up a limit of one call before the agent comes.
const answer = await fetch(`${process.env.OPENAI_BASE_URL}/chat/completions`, {
  method: 'POST',
  headers: { 'content-type': 'application/json', authorization: 'Bearer dummy' },
  body: JSON.stringify({ model: 'prime', messages: [{ role: 'user', content: 'prime' }] }),
});
await answer.text();
