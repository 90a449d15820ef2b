// The members of a tool and of a content block in converse, which take the place of types.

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
