// Checks that every tool and call type that the official SDKs declare is classified. If an SDK update adds new types,
// add them to that API's tool-types.ts and run `make generate`.

import { expect, it } from 'vitest';
import { readToolsets, SDK_TOOL_TYPES } from '../../../../scripts/sdk-tool-types.ts';
import { TOOLSET_ACTIONS } from '../../../../sidecar/protocol/anthropic/messages/tools/toolset-actions.ts';
import { runnerOfItem } from '../../../../sidecar/protocol/openai/responses/tool-types.ts';
import { toCall } from '../../../../sidecar/protocol/openai/responses/tools/call-items.ts';

it.each(SDK_TOOL_TYPES)('classifies every tool type in the SDK: $name', ({ types, runnerOf }) => {
  const declared = types();
  expect(declared.filter((type) => runnerOf(type) === undefined)).toEqual([]);
  // If this fails, the SDK declares its types in a way that this test does not recognize.
  expect(declared.some((type) => runnerOf(type) === 'agent' || runnerOf(type) === 'either')).toBe(true);
});

it('every tool call type that an agent can run has an error result format, unless the API defines none', () => {
  const items = SDK_TOOL_TYPES.find(({ runnerOf }) => runnerOf === runnerOfItem)?.types() ?? [];
  const calls = [...new Set(items)].filter(
    (type) => runnerOfItem(type) === 'agent' || runnerOfItem(type) === 'either',
  );
  expect(calls.filter((type) => toCall({ type }, 0).lacksErrorResult)).toEqual(['video_metadata_call']);
});

it("the toolset actions match those in Anthropic's SDK", () => {
  const known = [...TOOLSET_ACTIONS].map(([type, actions]) => [type, Object.keys(actions)]);
  expect(known).toEqual([...readToolsets()]);
  expect(TOOLSET_ACTIONS.get('browser_toolset_20260801')).toMatchObject({
    navigate: true,
    javascript_exec: false,
  });
});
