// Exhausts a limit before the agent starts. Arguments: the model, and the number of words in the prompt.
const [model = 'prime', words = 1] = process.argv.slice(2);
const answer = await fetch(`${process.env.FLYBALL_URL}/openai/v1/chat/completions`, {
  method: 'POST',
  headers: { 'content-type': 'application/json', authorization: 'Bearer dummy' },
  body: JSON.stringify({ model, messages: [{ role: 'user', content: 'prime '.repeat(words) }] }),
});
await answer.text();
