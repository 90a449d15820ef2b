// The types of tools and of tool calls in chat completions.

import { type Classifier, toClassifier } from '../../../tool-calls/tool-types.ts';

/** Classifies who runs a tool. The provider tools listed here are Groq's. */
export const runnerOfTool: Classifier = toClassifier({
  agent: 'function custom',
  provider: 'browser_search code_interpreter',
});

export const runnerOfCall: Classifier = toClassifier({ agent: 'function custom' });
