import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { createNodeLayer, NODE_PROGRAM } from '../../../scripts/image/node-layer.ts';
import { startLayers } from '../../../scripts/image/start-layers.ts';
import { findSystemLibraries } from '../../../scripts/image/system-libraries.ts';
import { createFolder } from '../../folder.ts';

afterEach(() => vi.unstubAllEnvs());

it.runIf(process.platform === 'linux')(
  'an image starts whatever LD_LIBRARY_PATH is, and one that lacks a library is rejected',
  () => {
    const folder = createFolder();
    onTestFinished(() => folder.remove());
    const [conda, layer] = [folder.pathOf('conda'), folder.pathOf('layer')];
    const { path = '', file = '' } =
      findSystemLibraries().find(({ path }) => path.includes('libstdc++')) ?? {};
    mkdirSync(conda);
    copyFileSync(file, join(conda, basename(path)));
    vi.stubEnv('LD_LIBRARY_PATH', conda);
    createNodeLayer(layer);
    const image = { name: 'node', layers: [layer], command: [NODE_PROGRAM] };
    expect(startLayers(image, folder.pathOf('whole'))).toBe(`node starts: ${process.version}`);
    rmSync(join(layer, path));
    expect(() => startLayers(image, folder.pathOf('broken'))).toThrow(/does not start: .*libstdc\+\+/);
  },
);
