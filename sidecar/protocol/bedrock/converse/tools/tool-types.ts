// Classifies Converse tools and content blocks, which are identified by member name instead of a type field.

import { type Classifier, toClassifier } from '../../../tool-calls/tool-types.ts';

export const runnerOfTool: Classifier = toClassifier({
  agent: 'toolSpec',
  provider: 'systemTool',
  none: 'cachePoint',
});

export const runnerOfBlock: Classifier = toClassifier({
  either: 'toolUse',
  none: `text reasoningContent citationsContent guardContent image audio video document searchResult cachePoint
    toolResult toolAddition toolRemoval`,
});
