import { expect, it, onTestFinished } from 'vitest';
import { findCodexSettings } from '../../../cli/run/clients/codex-config.ts';
import { createFolder } from '../../folder.ts';

const TOP = [{ value: 'a', isTopLevel: true }];

it.each([
  ['"key" = """\na"""', TOP],
  ['notes = """\n[list]\nkey = "b"\n"""\nkey = "\\u0061"', TOP],
  ['pairs = [\n  [1, 2],\n]\nkey = "a"', TOP],
  ['features = { color = "#fff", key = true }', [{ value: 'true', isTopLevel: false }]],
  ['# key = "a"', []],
  ['key = "a', undefined],
])('finds the settings named "key" in %j', (config, settings) => {
  const folder = createFolder();
  onTestFinished(folder.remove);
  folder.write('config.toml', config);
  expect(findCodexSettings({ CODEX_HOME: folder.pathOf('') }, 'key')).toEqual(settings);
});
