// The decisions for macOS, with the platform or its programs as arguments.

import { once } from 'node:events';
import { chmodSync, readFileSync, utimesSync } from 'node:fs';
import { connect, createServer, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { captureCommand } from '../../../cli/capture/capture-command.ts';
import { goClientCheck } from '../../../cli/capture/capture-setting.ts';
import { planCommand } from '../../../cli/capture/command-plan.ts';
import { findJavaRoots } from '../../../cli/capture/java-roots.ts';
import { trustKeychain } from '../../../cli/macos/keychain.ts';
import { exportSystemProxy } from '../../../cli/macos/system-proxy.ts';
import { applySystemSettings } from '../../../cli/macos/system-settings.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { createCertificates } from '../../../sidecar/front-ends/capture/certificates.ts';
import { folderOf } from '../../temporary-folder.ts';

const COMPANY = createCertificates(['inspected.test'], Date.now());
const CA = COMPANY.ca.trim();
const CACHE = 'Library/Caches/flyball/keychain.pem';

function program(content: string): string {
  const path = folderOf({ program: content }).pathOf('program');
  chmodSync(path, 0o755);
  return path;
}

const script = (text: string): string => program(`#!/bin/sh\n${text}`);

describe('the keychain', () => {
  function homeWith(files = {}) {
    const roots = getCACertificates();
    onTestFinished(() => setDefaultCACertificates(roots));
    return folderOf(files);
  }

  it.each([
    ['darwin', true],
    ['linux', false],
  ] as const)('on %s is trusted: %s', async (platform, isTrusted) => {
    await applySystemSettings(
      { env: { HOME: homeWith({ [CACHE]: CA }).path, HTTPS_PROXY: '' }, err: expect.fail },
      platform,
    );
    const server = createServer({ key: COMPANY.key, cert: COMPANY.servers[0]?.cert }, (socket) =>
      socket.end(),
    );
    onTestFinished(() => void server.close());
    const port = await listen(server, '127.0.0.1', 0);
    const socket = connect(port, '127.0.0.1', {
      servername: 'inspected.test',
      rejectUnauthorized: false,
    }).resume();
    await once(socket, 'secureConnect');
    expect(socket.authorized).toBe(isTrusted);
  });

  it.runIf(process.platform === 'linux')(
    "is exported from Node's system store at the first start",
    async () => {
      const home = homeWith({ store: CA });
      const node = script(`SSL_CERT_FILE=~/store SSL_CERT_DIR=~/none exec '${process.execPath}' "$@"`);
      expect((await trustKeychain({ HOME: home.path }, expect.fail, node)).join().replaceAll('\n', '')).toBe(
        CA.replaceAll('\n', ''),
      );
    },
  );

  it('is read from the cache while a refresh is slow', async () => {
    const home = homeWith({ [CACHE]: CA });
    utimesSync(home.pathOf(CACHE), 0, 0);
    expect(
      await trustKeychain({ HOME: home.path }, expect.fail, script('while [ -d ~ ]; do sleep 1; done')),
    ).toEqual([CA]);
  });

  it('causes a warning if the export fails', async () => {
    const warnings: string[] = [];
    await trustKeychain({ HOME: folderOf().path }, (text) => warnings.push(text), script('exit 1'));
    expect(warnings).toEqual([expect.stringContaining("failed to export the keychain's CAs")]);
  });
});

describe('the system proxy', () => {
  const SECURE = ['HTTPSEnable : 1', 'HTTPSPort : 3128', 'HTTPSProxy : proxy.test'];

  async function exported(lines: readonly string[], given: NodeJS.ProcessEnv = {}) {
    const env = { ...given };
    const warnings: string[] = [];
    await exportSystemProxy(
      env,
      (text) => warnings.push(text),
      script(`echo '<dictionary> {\n  ${lines.join('\n  ')}\n}'`),
    );
    return { env, warnings };
  }

  it('is exported with its exceptions', async () => {
    const list = ['*.local', '169.254/16', '10.*', 'a.test, b.test', '<local>', 'build-*'].map(
      (each, at) => `  ${at} : ${each}`,
    );
    const { env, warnings } = await exported([
      'ExceptionsList : <array> {',
      ...list,
      '}',
      ...SECURE,
      'SOCKSEnable : 1',
    ]);
    expect([env.HTTPS_PROXY, env.HTTP_PROXY]).toEqual(['http://proxy.test:3128', undefined]);
    expect(env.no_proxy).toMatch(/localhost.*,\.local,169.254.0.0\/16,10.0.0.0\/8,a.test,b.test$/);
    expect(warnings).toEqual([expect.stringContaining('do not apply: build-*;')]);
  });

  it.each([
    [SECURE, { HTTPS_PROXY: '' }],
    [SECURE, { all_proxy: 'socks5://own.test' }],
    [SECURE, { NO_PROXY: '*' }],
    [['HTTPSEnable : 0', '__SCOPED__ : <dictionary> {', ...SECURE.map((line) => `    ${line}`), '}'], {}],
  ])('%j leaves the environment %j unchanged', async (lines, env) => {
    expect(await exported(lines, env)).toEqual({ env, warnings: [] });
  });

  it.each([
    ['PAC', ['ProxyAutoConfigEnable : 1']],
    ['discovered', ['ProxyAutoDiscoveryEnable : 1']],
    ['SOCKS', ['SOCKSEnable : 1']],
    ['password', [...SECURE, 'HTTPSUser : me']],
    ['plain HTTP', ['HTTPEnable : 1', 'HTTPProxy : proxy.test']],
  ])('causes a warning if it cannot be kept: %s', async (cause, lines) => {
    expect(await exported(lines)).toEqual({ env: {}, warnings: [expect.stringContaining(cause)] });
  });
});

describe('capture', () => {
  function capture(platform: NodeJS.Platform, command: string, env = {}) {
    const unset = { capture: undefined, baseUrls: undefined, proxyProblem: undefined, fileVariables: [] };
    const plan = planCommand(
      [command],
      env,
      { ...unset, hasForwardProxy: false, hasUrlInFile: false, hasUnreadFile: false },
      platform,
    );
    const opened = {
      mode: 'all',
      port: 1,
      ca: '',
      names: [],
      addresses: [],
      tools: [],
      isGeminiUsual: true,
    } as const;
    const captured = captureCommand(plan, opened, { env, err: expect.fail }, [CA]);
    onTestFinished(captured.remove);
    return captured;
  }

  it("adds the keychain to the children's roots, unless the user has replaced them", () => {
    const hasCa = (env = {}) =>
      readFileSync(capture('darwin', 'sh', env).variables.SSL_CERT_FILE ?? '', 'utf8').includes(CA);
    expect([hasCa(), hasCa({ SSL_CERT_FILE: '/own.pem' })]).toEqual([true, false]);
  });

  it.each([
    ['darwin', 'a=1,x509sslcertoverrideplatform=1', true],
    ['linux', undefined, false],
  ] as const)('on %s sets GODEBUG to %s', (platform, value, isLimited) => {
    const { variables, notes } = capture(platform, 'sh', { GODEBUG: 'a=1' });
    expect([variables.GODEBUG, notes.join().includes('keychain')]).toEqual([value, isLimited]);
  });

  it('says at the start that a command cannot be captured', () => {
    expect(capture('darwin', program('\0__gopclntab')).notes.join()).toContain('only base URLs govern');
  });

  it('lets no Go program pass on Linux, or if the user chose the mode', () => {
    expect([goClientCheck('linux', undefined), goClientCheck('darwin', 'all')]).toEqual([
      undefined,
      undefined,
    ]);
  });

  it("finds Java's trust store with java_home", () => {
    const jdk = folderOf({ 'lib/security/cacerts': CA });
    expect(findJavaRoots(['java'], { PATH: jdk.path }, script(`echo '${jdk.path}'`))).toMatchObject({
      certificates: [CA],
    });
  });
});
