import { expect, it } from 'vitest';
import { innerCallsOf } from '../../../../sidecar/protocol/tool-calls/wrappers.ts';

const FILE = { path: 'a.txt' };
const WRITE = [{ names: ['write'], args: FILE }];

it.each([
  [{ id: 'write', args: FILE }, WRITE],
  [{ id: ' openclaw:core:write ', input: FILE }, WRITE],
  [{ id: null, toolId: 'write', name: 'read', args: FILE }, WRITE],
  [{ id: 'write', args: {}, ...FILE }, WRITE],
  [{ name: 'write', 'args.path': 'a.txt' }, WRITE],
  [{ args: { id: 'write', args: FILE } }, WRITE],
  [{ id: 'write', args: '{"path":"a.txt"}' }, [{ names: ['write'], args: undefined }]],
  [{ id: 'mcp:crm:crm__drop' }, [{ names: ['drop', 'mcp__crm__drop', 'crm__drop'], args: {} }]],
  [
    { id: '7', name: 'write' },
    [
      { names: ['7'], args: { name: 'write' } },
      { names: ['write'], args: { id: '7' } },
    ],
  ],
  [undefined, undefined],
])("OpenClaw's tool_call with %j calls %j", (args, inner) => {
  expect(innerCallsOf({ names: ['tool_call'], args })).toEqual(inner);
});

it('any other tool calls nothing, whatever its arguments are', () => {
  expect(innerCallsOf({ names: ['cron'], args: { id: 'write' } })).toEqual([]);
  expect(innerCallsOf({ names: ['exec'], args: { command: 'tools.write()' } })).toEqual([]);
});
