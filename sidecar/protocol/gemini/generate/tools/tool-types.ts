// Classifies Gemini tool sets and parts, which are identified by field name instead of a type field.

import { textOf } from '../../../json/json.ts';
import { type Classifier, toClassifier } from '../../../tool-calls/tool-types.ts';
import { toSnakeCase } from './spelling.ts';

const runnerOfToolField = toClassifier({
  agent: 'function_declarations computer_use',
  provider: `google_search google_search_retrieval enterprise_web_search exa_ai_search parallel_ai_search google_maps
    url_context code_execution file_search retrieval mcp_servers`,
});

export const runnerOfTool: Classifier = (field) => runnerOfToolField(toSnakeCase(textOf(field)));

export const runnerOfPart: Classifier = toClassifier({
  agent: 'functionCall',
  provider: 'executableCode toolCall',
  none: `text thought thoughtSignature inlineData fileData functionResponse toolResponse codeExecutionResult
    audioTranscription mediaResolution mediaProcessing partMetadata videoMetadata audioMetadata speechMetadata
    imageMetadata documentMetadata spreadsheetMetadata`,
});
