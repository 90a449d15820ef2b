import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { APP_START } from '../../../scripts/image/app-layer.ts';
import { IMAGES } from '../../../scripts/image/images.ts';
import { parseImageOptions } from '../../../scripts/image/options.ts';

it("the Dockerfile only assembles the images' layers, and ends with Flyball's image", () => {
  const text = readFileSync(new URL('../../../Dockerfile', import.meta.url), 'utf8');
  expect(text.slice(text.indexOf('FROM scratch')).match(/.+/g)).toEqual([
    'FROM scratch AS runtime',
    'COPY --from=build /layers/node /',
    expect.stringMatching(/^ENV PATH=\/usr\/local\/bin:/),
    `USER ${APP_START.user}`,
    ...IMAGES.toReversed().flatMap(({ layer, command }) => [
      `FROM runtime AS ${layer}`,
      `COPY --from=build /layers/${layer} /`,
      `ENTRYPOINT ["${command.join('", "')}"]`,
    ]),
  ]);
});

it.each([
  [['my-account'], 'REGISTRY is "my-account": give HOST'],
  [['https://example.com'], 'REGISTRY is "https://example.com": give HOST'],
  [['example.com', 'kind'], 'REGISTRY cannot be combined with LOAD'],
  [['', 'k3d'], 'or minikube:PROFILE, not "k3d"'],
  [['', 'kind:'], 'LOAD must be kind, '],
  [['', '', 'x86_64'], 'ARCH must be amd64 or arm64, not "x86_64"'],
])('make image rejects %j', (values, message) => {
  expect(() => parseImageOptions(values)).toThrow(message);
});
