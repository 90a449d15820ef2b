// The build step of the Dockerfile, which copies each layer from FOLDER. Run: node scripts/build-layers.ts FOLDER

import { createLayers } from './image/images.ts';

await createLayers(process.argv[2] ?? 'dist/layers');
