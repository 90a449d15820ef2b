import { expect, it } from 'vitest';
import { describeUngoverned } from '../../../../cli/run/output/ungoverned.ts';

it.each([
  [['python', 'agent.py'], {}, true],
  [['python', 'agent.py'], { OLLAMA_API_BASE: 'http://gpu:11434' }, false],
  [['codex'], {}, false],
])(
  'the hint for command %j and environment %j mentions OLLAMA_HOST only if it could help',
  (words, env, isNamed) => {
    const hint = describeUngoverned(
      { words, env, upstreams: undefined, isJoined: false, capture: 'off' },
      [],
    );
    expect(hint.includes('OLLAMA_HOST=127.0.0.1:11434')).toBe(isNamed);
  },
);
