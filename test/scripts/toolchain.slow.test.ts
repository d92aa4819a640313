import { execFile } from 'node:child_process';
import { appendFile, chmod, cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { projectRoot } from '../tidy/project-files.ts';

/*
 * Tests scripts/lib/toolchain.sh with a PATH that contains only a few real tools and each test's fake programs. Every
 * fake program logs its arguments to `calls`.
 */

const TOOLS = ['cat', 'cut', 'dirname', 'env', 'head', 'mkdir', 'mv', 'rm', 'sed', 'sh', 'sha256sum', 'sort'];
const PINNED = { node: '24.21.0', npm: '12.2.0' };

let folder = '';
let programs = '';
beforeEach(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'toolchain-test-'));
  programs = path.join(folder, 'programs');
  await mkdir(programs);
  for (const tool of [...TOOLS, 'tail', 'uname', 'chmod']) {
    await symlink(`/usr/bin/${tool}`, path.join(programs, tool));
  }
  await cp(path.join(projectRoot, 'scripts/lib'), path.join(folder, 'scripts/lib'), { recursive: true });
  await writeFile(
    path.join(folder, 'scripts/prepare'),
    '#!/bin/sh\nset -eu\n. "$(dirname "$0")/lib/toolchain.sh"\nprepare\nnode --version\n',
  );
  await writeFile(path.join(folder, 'package-lock.json'), '{}');
  await writeFile(path.join(folder, '.npmrc'), '');
  await writeFile(
    path.join(folder, 'package.json'),
    JSON.stringify(
      {
        packageManager: `npm@${PINNED.npm}`,
        devEngines: { runtime: { name: 'node', version: '>=22.22' } },
        allowScripts: { node: true },
        devDependencies: { node: PINNED.node },
      },
      null,
      2,
    ),
  );
  await fake('setpriv', ':');
});
afterEach(() => rm(folder, { recursive: true, force: true }));

async function fake(name: string, body: string): Promise<void> {
  const file = path.join(programs, name);
  await writeFile(file, `#!/bin/sh\necho "${name} $*" >>'${folder}/calls'\n${body}\n`);
  await chmod(file, 0o755);
}

/** A fake npm that installs stub programs. Each stub prints its version. */
const npmInstalling = `
case $1 in
install | ci)
  mkdir -p node_modules/.bin
  printf '#!/bin/sh\\necho v${PINNED.node}\\n' >node_modules/.bin/node
  chmod +x node_modules/.bin/node
  ;;
esac`;

async function haveEtcd(): Promise<void> {
  await fake('etcd', ':');
  await fake('etcdctl', ':');
}

interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

function prepare(): Promise<Outcome> {
  const options = { env: { PATH: programs }, timeout: 15_000 };
  return new Promise((resolve) => {
    execFile('/bin/sh', [path.join(folder, 'scripts/prepare')], options, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr }),
    );
  });
}

const calls = (): Promise<string> => readFile(path.join(folder, 'calls'), 'utf8').catch(() => '');

describe('Debian’s packages', () => {
  it('are left to the user, with the install command, if the script lacks permission', async () => {
    await fake('id', 'echo 1000');
    await fake('apt-get', 'exit 100');
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toMatch(
      /su -c 'apt-get update && apt-get install -y --no-install-recommends npm etcd-server etcd-client'/,
    );
    expect(await calls()).not.toContain('apt-get');
  });

  it('are left to the user if sudo needs a password', async () => {
    await fake('id', 'echo 1000');
    await fake('apt-get', ':');
    await fake('sudo', 'exit 1');
    expect(await prepare()).toMatchObject({ code: 1 });
    expect(await calls()).not.toContain('apt-get');
  });

  it('are installed as root, but only if they are missing', async () => {
    await fake('id', 'echo 0');
    await fake('npm', npmInstalling);
    await fake('etcdctl', ':');
    await fake('apt-get', ':');
    expect(await prepare()).toMatchObject({ code: 0 });
    expect(await calls()).toContain('apt-get update\n');
    expect(await calls()).toContain('apt-get install -y --no-install-recommends etcd-server\n');
  });

  it('are installed through sudo if it needs no password', async () => {
    await fake('id', 'echo 1000');
    await fake('npm', npmInstalling);
    await fake('etcd', ':');
    await fake('sudo', 'shift; "$@"');
    await fake('apt-get', ':');
    expect(await prepare()).toMatchObject({ code: 0 });
    expect(await calls()).toContain('apt-get install -y --no-install-recommends etcd-client\n');
  });

  it('are reported with the apt-get output and a command to try if installation fails', async () => {
    await fake('id', 'echo 0');
    await fake('apt-get', 'echo "E: no network" >&2; exit 100');
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('E: no network');
    expect(outcome.stderr).toContain('apt-get update && apt-get install');
  });

  it('are listed if apt-get is unavailable', async () => {
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('npm etcd-server etcd-client');
    expect(outcome.stderr).toContain('no apt-get');
  });
});

describe('the tools of the tests', () => {
  beforeEach(async () => {
    await fake('npm', npmInstalling);
    await symlink('/usr/bin/timeout', path.join(programs, 'timeout'));
    await cp(path.join(projectRoot, 'docker/etcd'), path.join(folder, 'docker/etcd'), { recursive: true });
    const steps = ['. scripts/lib/test-tools.sh', 'prepare_without_etcd', 'install_tools etcd prometheus'];
    const script = ['set -eu', '. "$(dirname "$0")/lib/toolchain.sh"', ...steps, 'echo "$MISSING_TOOLS"'];
    await writeFile(path.join(folder, 'scripts/prepare'), script.join('\n'));
  });

  it('are named, and stop nothing, if there is no way to install them', async () => {
    const stdout: unknown = expect.stringMatching(/^prometheus, etcd 3\.6\.\d+\n$/);
    expect(await prepare()).toMatchObject({ code: 0, stdout });
  });

  it.for([
    { build: 'true', isDebians: false },
    { build: 'false', isDebians: true },
  ])('include Debian’s etcd only if the build of ours fails: $isDebians', async ({ build, isDebians }) => {
    await fake('id', 'echo 0');
    for (const program of ['apt-get', 'go']) await fake(program, ':');
    await fake('../scripts/build-etcd', build);
    const { code, stdout } = await prepare();
    expect(code).toBe(0);
    expect(stdout.includes('etcd 3.6')).toBe(isDebians);
    expect((await calls()).includes('etcd-server')).toBe(isDebians);
  });
});

describe('node', () => {
  beforeEach(haveEtcd);

  it.for(['v18.20.4', 'v20.19.2', 'v22.21.9'])(
    '%s is too old, so the pinned version is installed',
    async (version) => {
      await fake('npm', npmInstalling);
      await fake('node', `echo ${version}`);
      expect(await prepare()).toMatchObject({ code: 0, stdout: `v${PINNED.node}\n` });
      const toolchain = path.join(folder, '.cache/toolchain/package.json');
      expect(JSON.parse(await readFile(toolchain, 'utf8'))).toMatchObject({
        allowScripts: { node: true },
        dependencies: PINNED,
      });
    },
  );

  it.for(['v22.22.0', 'v22.100.1', 'v24.0.0'])('%s is new enough', async (version) => {
    await fake('npm', npmInstalling);
    await fake('node', `echo ${version}`);
    expect(await prepare()).toMatchObject({ code: 0 });
    expect(await calls()).not.toContain('npm install');
  });

  it('is reported with the npm output if installation fails', async () => {
    await fake('npm', 'echo "404 no such package" >&2; exit 1');
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('404 no such package');
  });

  it('is rejected if the binary installed by npm does not run', async () => {
    await fake('npm', 'mkdir -p node_modules');
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('does not run here');
  });
});

describe('the locked packages', () => {
  beforeEach(async () => {
    await haveEtcd();
    await fake('npm', npmInstalling);
  });
  const installs = async (): Promise<number> => (await calls()).split('npm ci').length - 1;

  it('are installed once', async () => {
    expect(await prepare()).toMatchObject({ code: 0 });
    expect(await prepare()).toMatchObject({ code: 0, stderr: '' });
    expect(await installs()).toBe(1);
  });

  it('are installed again when the lockfile changes', async () => {
    await prepare();
    await appendFile(path.join(folder, 'package-lock.json'), '\n');
    await prepare();
    expect(await installs()).toBe(2);
  });

  it('are reinstalled if they were deleted', async () => {
    await prepare();
    await rm(path.join(folder, 'node_modules'), { recursive: true });
    await prepare();
    expect(await installs()).toBe(2);
  });

  it('are tried again after a failure', async () => {
    await fake('npm', `${npmInstalling}\nif [ $1 = ci ]; then echo "integrity" >&2; exit 1; fi`);
    const outcome = await prepare();
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('integrity');
    await fake('npm', npmInstalling);
    expect(await prepare()).toMatchObject({ code: 0 });
    expect(await installs()).toBe(2);
  });
});
