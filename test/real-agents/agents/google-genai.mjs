import { GoogleGenAI } from '@google/genai';

const { text } = await new GoogleGenAI({}).models.generateContent({
  model: 'gemini-3-flash',
  contents: 'hello',
});
process.stdout.write(`${text}\n`);
