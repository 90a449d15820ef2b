// Publishes the images and the chart to a real registry on loopback.

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { parse as parseYaml } from 'yaml';
import { INSTALL } from '../../cli/doctor/components.ts';
import { scriptOf } from '../../e2e/manual.ts';
import { registryScript } from '../../e2e/registry.ts';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { APP_START } from '../../scripts/image/app-layer.ts';
import { ETCD_LABELS, readFlyballLabels } from '../../scripts/image/labels.ts';
import { writeMultiArchImage } from '../../scripts/image/oci-image.ts';
import { writeChart } from '../../scripts/release/chart.ts';
import { writeIndex } from '../../scripts/release/release-build.ts';
import { ETCD_VERSION, VERSION } from '../../scripts/release/version.ts';
import { findPrograms } from '../operator/kube/api-server/api-server.ts';
import { folderOf } from '../temporary-folder.ts';
import { find, parse, render, template } from './chart.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const GITHUB = { GITHUB_SERVER_URL: 'https://github.com', GITHUB_REPOSITORY: 'example/flyball' };

/**
 * Starts a registry. Resolves to its HOST:PORT and a shell in the checkout where skopeo and helm can use it without
 * TLS.
 */
async function startRegistry() {
  const address = `127.0.0.1:${await findFreePort()}`;
  const folder = folderOf();
  const started = await promisify(execFile)('sh', ['-c', registryScript(address, folder.path)]);
  onTestFinished(() => void process.kill(Number.parseInt(started.stdout, 10), 'SIGKILL'));
  const PATH = `${folder.path}:${findPrograms()}:${process.env.PATH}`;
  const helm = `PATH=\${PATH#*:}; case $* in *oci://*) set -- "$@" --plain-http ;; esac; exec helm "$@"`;
  writeFileSync(folder.pathOf('helm'), `#!/bin/sh\n${helm}\n`, { mode: 0o755 });
  const env = { PATH, HOME: folder.path };
  const shell = async (script: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-ec', script], { cwd: ROOT, env })).stdout;
  return { address, shell };
}

it('the doctor suggests the same install command as the manual', () => {
  expect(scriptOf('docs/kubernetes/install.md#the-chart').replace(/ *\\\n */g, ' ')).toContain(INSTALL);
});

/** Builds a release with the real chart and empty images that have the given commands. */
async function buildRelease(registry: string, commands = { flyball: 'flyball', etcd: 'etcd' }) {
  const build = { registry, out: folderOf().path, work: folderOf().path };
  const layers = new Map(['amd64', 'arm64'].map((arch) => [arch, [folderOf({ arch }).path]]));
  const images = [
    {
      file: 'flyball-image.tar',
      reference: `${registry}/flyball:${VERSION}`,
      command: [commands.flyball],
      labels: readFlyballLabels(GITHUB),
    },
    {
      file: 'etcd-image.tar',
      reference: `${registry}/etcd:${ETCD_VERSION}`,
      command: [commands.etcd],
      labels: ETCD_LABELS,
    },
  ];
  for (const { file, reference, ...image } of images)
    await writeMultiArchImage({ name: reference, layers, ...image, user: '1:1' }, `${build.out}/${file}`);
  await writeIndex(build.out, [...images, writeChart(build)]);
  return { out: build.out, publish: `scripts/publish-release ${build.out}` };
}

const imagesOf = (chart: ReturnType<typeof render>): string[] =>
  [find(chart, 'Deployment', 'limits'), find(chart, 'StatefulSet', 'limits-etcd')].map(
    ({ spec }) => spec.template.spec.containers[0].image,
  );

it('`make image` builds the image that the chart references, including third-party licences', {
  timeout: 600_000,
}, async () => {
  const [{ path }, run] = [folderOf(), promisify(execFile)];
  await run('sh', ['-c', 'umask 077; REGISTRY=ignored make -o node_modules/.installed image'], { cwd: ROOT });
  const script = `skopeo copy --quiet oci-archive:${ROOT}flyball.tar:${VERSION} dir:image
    for layer in $(ls -S image | head -2); do tar -xf image/$layer; done`;
  await run('sh', ['-ec', script], { cwd: path });
  const read = (file: string): string => readFileSync(`${path}/${file}`, 'utf8');
  const { stdout: index } = await run('tar', ['-xOf', `${ROOT}flyball.tar`, 'index.json']);
  expect(index).toContain(`"io.containerd.image.name":"${imagesOf(render())[0]}"`);
  const { stdout } = await run(`${path}${APP_START.command[0]}`, [
    `${path}${APP_START.command.at(-1)}`,
    '--version',
  ]);
  expect(stdout).toBe(`${VERSION}\n`);
  expect((await run('find', ['app', 'usr', 'etc', '!', '-perm', '-o=r'], { cwd: path })).stdout).toBe('');
  expect(read('app/LICENSE')).toContain('Apache License');
  expect(read('app/dist/bundle/licenses.txt')).toMatch(/Pydantic Services[\s\S]+Berri AI/);
  expect(read('usr/share/doc/node/LICENSE')).toContain('Copyright Node.js contributors');
  expect(read('usr/share/doc/libc6/copyright')).toContain('Free Software Foundation');
  expect(read('usr/share/doc/sources.txt')).toMatch(/libc\.so\.6: \w+ source package glibc \d/);
  const { stdout: described } = await run('skopeo', ['inspect', `oci-archive:${ROOT}flyball.tar`]);
  expect(JSON.parse(described).Labels).toMatchObject({
    'org.opencontainers.image.version': VERSION,
    'org.opencontainers.image.licenses': 'Apache-2.0',
    'org.opencontainers.image.revision': expect.stringMatching(/^[\da-f]{40}/),
  });
});

it('`make image REGISTRY=...` pushes the images that the chart and the examples then name', {
  timeout: 600_000,
}, async () => {
  const { address, shell } = await startRegistry();
  const REGISTRY = `${address}/team`;
  const printed = await shell(
    scriptOf('docs/kubernetes/install.md#build-the-images', { '=REGISTRY': `=${REGISTRY}` }),
  );
  const [own] = imagesOf(render(/--set (\S+)/.exec(printed)?.[1] ?? ''));
  expect(own).toBe(`${REGISTRY}/flyball:${VERSION}`);
  for (const image of [own, `${REGISTRY}/flyball-examples:${VERSION}`])
    expect(JSON.parse(await shell(`skopeo inspect --config docker://${image}`)).config.User).toBe(
      APP_START.user,
    );
});

it("every default image is etcd's own, or has an address where nobody can publish", () => {
  const deployed = [
    'deploy/compose/compose.yaml',
    'examples/kubernetes/agents.yaml',
    'examples/kubernetes/provider.yaml',
  ];
  const text = [
    template('--set', 'etcd.replicas=3,backup.schedule=@hourly,backup.claim=backups'),
    ...deployed.map((file) => readFileSync(`${ROOT}${file}`, 'utf8')),
  ].join('\n');
  expect(new Set(text.match(/(?<= image: |_IMAGE, value: )\w[^:]+/g))).toEqual(
    new Set(['flyball.invalid/flyball', 'flyball.invalid/flyball-examples', 'gcr.io/etcd-development/etcd']),
  );
});

it.each([
  ['pullPolicy=Always', `gcr.io/etcd-development/etcd:v${ETCD_VERSION}`],
  ['tag=3.6.8', 'gcr.io/etcd-development/etcd:v3.6.8'],
  ['tag=v3.6.8', 'gcr.io/etcd-development/etcd:v3.6.8'],
  ['repository=quay.io/coreos/etcd', `quay.io/coreos/etcd:v${ETCD_VERSION}`],
  ['repository=example.com/etcd', `example.com/etcd:${ETCD_VERSION}`],
  ['repository=flyball.dev/etcd', `flyball.dev/etcd:${ETCD_VERSION}`],
])('with etcd.image.%s, etcd runs %s', (value, image) => {
  expect(imagesOf(render(`etcd.image.${value}`))[1]).toBe(image);
});

it('an installation first checks for an image that no node can pull, and for no other', () => {
  const checksOf = (...values: string[]) =>
    render(...values).filter(({ metadata }) =>
      metadata.annotations?.['helm.sh/hook']?.includes('pre-install'),
    );
  expect(checksOf()).toMatchObject([{ metadata: { name: expect.stringContaining('run-make-image') } }]);
  expect(checksOf('image.repository=example.com/flyball')).toEqual([]);
});

it("a published chart pulls its release's images, and the documented commands mirror them for both architectures", async () => {
  const { address, shell } = await startRegistry();
  const [SOURCE, REGISTRY] = [`${address}/published`, `${address}/mine`];
  await shell((await buildRelease(SOURCE)).publish);
  const chart = await shell(
    `helm template limits oci://${SOURCE}/charts/flyball --version ${VERSION} --kube-version 1.36.0`,
  );
  const published = imagesOf(parse(chart));
  expect(published).toEqual([`${SOURCE}/flyball:${VERSION}`, `${SOURCE}/etcd:${ETCD_VERSION}`]);

  await shell(scriptOf('docs/kubernetes/releases.md#mirror-the-images', { SOURCE, REGISTRY, VERSION }));

  const mirrored = imagesOf(
    render(`image.repository=${REGISTRY}/flyball,etcd.image.repository=${REGISTRY}/etcd`),
  );
  const indexOf = (image: string): Promise<string> => shell(`skopeo inspect --raw docker://${image}`);
  expect(await Promise.all(mirrored.map(indexOf))).toEqual(await Promise.all(published.map(indexOf)));
  const config = await shell(`skopeo --override-arch arm64 inspect --config docker://${mirrored[1]}`);
  expect(JSON.parse(config)).toMatchObject({
    architecture: 'arm64',
    config: { Entrypoint: ['etcd'], Labels: ETCD_LABELS },
  });
  expect(JSON.parse(await indexOf(mirrored[0] ?? '')).annotations).toMatchObject({
    'org.opencontainers.image.source': 'https://github.com/example/flyball',
  });
});

it('publishing is idempotent and never moves a tag or pushes a modified file', async () => {
  const { address, shell } = await startRegistry();
  const { out, publish } = await buildRelease(address);
  const digests = await shell(publish);
  expect(digests.replaceAll(/@sha256:\w{64}/g, '')).toBe(
    `${address}/flyball\n${address}/etcd\n${address}/charts/flyball\n`,
  );

  const otherFlyball = await buildRelease(address, { flyball: 'other', etcd: 'etcd' });
  await expect(shell(otherFlyball.publish)).rejects.toThrow(
    'exists with different content: give this release a new version',
  );
  // A pre-existing etcd image that the release keeps must not get our signature.
  const otherEtcd = await buildRelease(address, { flyball: 'flyball', etcd: 'other' });
  expect(await shell(otherEtcd.publish)).toBe(digests.replace(/^.*\/etcd@.*\n/m, ''));
  expect(await shell(publish)).toBe(digests);

  writeFileSync(`${out}/etcd-image.tar`, 'changed');
  await expect(shell(publish)).rejects.toThrow('the files have changed since they were built');
  await expect(shell('scripts/publish-release /nowhere')).rejects.toThrow(
    'no release found in "/nowhere": run make release',
  );
});

/**
 * Puts a cosign into $HOME that uses a local CA instead of Sigstore's services. It signs with a certificate like the one
 * that Fulcio gives a workflow: https://github.com/sigstore/fulcio/blob/main/docs/oid-info.md
 */
const LOCAL_SIGSTORE = `cosign=$(scripts/cosign); cd "$HOME"
  new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1 "$@"; }
  new -subj /CN=ca -keyout ca.key -out ca.crt -addext keyUsage=keyCertSign
  new -subj /O=workflow -keyout workflow.pem -out workflow.crt -CA ca.crt -CAkey ca.key \\
    -addext basicConstraints=CA:FALSE -addext keyUsage=digitalSignature -addext extendedKeyUsage=codeSigning \\
    -addext subjectAltName=URI:https://github.com/example/flyball/.github/workflows/release.yml@refs/tags/v${VERSION} \\
    -addext 1.3.6.1.4.1.57264.1.8=ASN1:UTF8String:https://token.actions.githubusercontent.com
  COSIGN_PASSWORD= "$cosign" import-key-pair --key workflow.pem --output-key-prefix workflow
  "$cosign" trusted-root create --fulcio url=http://127.0.0.1,certificate-chain=ca.crt --out root.json
  cat >cosign <<END
#!/bin/sh
case \\$1 in
  sign*) COSIGN_PASSWORD= exec "$cosign" "\\$@" --key ~/workflow.key --certificate ~/workflow.crt \\
    --certificate-chain ~/ca.crt --use-signing-config=false --tlog-upload=false ;;
  *) exec "$cosign" "\\$@" --trusted-root ~/root.json --insecure-ignore-tlog --insecure-ignore-sct ;;
esac
END
  chmod +x cosign`;

it("the documented verification accepts the workflow's signature and rejects another signer or a modified file", {
  timeout: 300_000,
}, async () => {
  const { address, shell } = await startRegistry();
  const { out, publish } = await buildRelease(address);
  await shell(LOCAL_SIGSTORE);
  const { jobs } = parseYaml(readFileSync(`${ROOT}.github/workflows/release.yml`, 'utf8'));
  const sign = jobs.publish.steps.find(({ name = '' }) => name.startsWith('Sign')).run;
  await shell(`RUNNER_TEMP=$HOME; ${publish} >"$HOME/digests"; cd ${out}\n${sign}`);
  const verify = (REPOSITORY: string): Promise<string> => {
    const placeholders = { REPOSITORY, REGISTRY: address, VERSION, ETCD_TAG: ETCD_VERSION };
    return shell(`cd ${out}\n${scriptOf('docs/kubernetes/releases.md#verify-a-release', placeholders)}`);
  };
  const printed = await verify('example/flyball');
  for (const digest of (await shell('cat "$HOME/digests"')).match(/sha256:\w+/g) ?? ['a digest'])
    expect(printed).toContain(digest);
  await expect(verify('stranger/flyball')).rejects.toThrow(/identit/i);
  writeFileSync(`${out}/etcd-image.tar`, 'changed');
  await expect(verify('example/flyball')).rejects.toThrow('did NOT match');
});
