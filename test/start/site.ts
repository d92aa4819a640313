import { execFile } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, type TestContext } from 'vitest';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import { PROGRAM } from '../built-program.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { type MesosOptions, startMesos } from '../mesos-under-test.ts';
import { findProgram, skipUnless, skipWithout } from '../needs.ts';
import { freePorts } from '../wait.ts';
import { bootSystemd, type SystemdHost } from './hosts.ts';

/* An operator with a shell, a Mesos and a platform. The cluster's directory is `etcd`, in the shell's folder. */

export const KILLER = pathToFileURL(join(import.meta.dirname, 'die-before-step.ts'));
export const KILLED = 128 + 9;
export const WAIT_MS_MAX = 240_000;
export const SOCKET = 'unix:///var/lib/etcd-proxy-etcd/etcd.sock';

export interface Typed {
  readonly code: number;
  /** Both stdout and stderr. */
  readonly output: string;
}

export interface TestPlatform {
  readonly enter: () => readonly string[];
  readonly initFlags: string;
  readonly startFlags: string;
  /** How an operator's commands begin. */
  readonly program: string;
  /** The command that deletes the schedulers' app, if they have one. */
  readonly deleteApp?: string;
  /** Changes with each restart of the scheduler. */
  processes(): Promise<string>;
  /** All that `start` has installed, as text. */
  installation(): Promise<string>;
  /** Loses the schedulers and their state, but not the backups. */
  lose(): Promise<void>;
}

export type OpenPlatform<P extends TestPlatform> = (context: TestContext, home: string) => Promise<P>;

/** Puts a build where every user can read it, in place of the one before, as npm does. */
export function installBuild(home: string, entry: string = PROGRAM): void {
  for (const folder of ['dist', 'package']) {
    rmSync(join(home, folder), { recursive: true, force: true });
    cpSync(join(dirname(entry), '..', folder), join(home, folder), { recursive: true });
  }
}

export const environmentOf = (home: string): NodeJS.ProcessEnv => ({
  HOME: home,
  PATH: `${home}/dist:${home}/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
  AWS_EC2_METADATA_DISABLED: 'true',
});

function type(enter: readonly string[], home: string, commands: string): Promise<Typed> {
  const words = [...enter, 'env', '-C', home, 'sh', '-ec', `exec 2>&1 </dev/null\n${commands}\nexit`];
  return new Promise((resolve) => {
    execFile('env', words, { env: environmentOf(home) }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? -1), output: stdout + stderr }),
    );
  });
}

export function succeeded({ code, output }: Typed): string {
  expect(code, output).toBe(0);
  return output;
}

export function failed({ code, output }: Typed): string {
  expect([1, 2], output).toContain(code);
  return output;
}

export async function openSite<P extends TestPlatform>(
  context: TestContext,
  openPlatform: OpenPlatform<P>,
  { size = 1, ...mesosOptions }: { readonly size?: number } & Pick<MesosOptions, 'access'> = {},
) {
  skipWithout(context, 'etcd', 'etcdctl', 'curl');
  skipUnless(context, process.getuid?.() === 0, 'root');
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-start-'));
  context.onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  chmodSync(home, 0o755);
  mkdirSync(join(home, 'bin'));
  for (const name of ['etcd', 'etcdctl']) copyFileSync(findProgram(name) ?? '', join(home, 'bin', name));
  copyFileSync(process.execPath, join(home, 'bin/node'));
  installBuild(home);
  const newMesos = async () => {
    const agents = agentNames(size).map((hostname) => ({ hostname, cpus: 4, memMb: 8192, diskMb: 16_384 }));
    const started = await startMesos({
      ...mesosOptions,
      directory: mkdtempSync(join(home, 'mesos-')),
      agents,
    });
    context.onTestFinished(started.close);
    return started;
  };
  let mesos = await newMesos();
  const platform = await openPlatform(context, home);
  const attempt = (commands: string): Promise<Typed> => type(platform.enter(), home, commands);
  const run = async (commands: string): Promise<string> => succeeded(await attempt(commands));
  const sizes = `--cluster-size ${size} --data-size 64MiB --mem 768 --cpus 0.5 --user root`;
  return {
    home,
    platform,
    attempt,
    run,
    newMesos,
    master: () => mesos.masterUrl,
    init: (name = 'etcd', flags = '') =>
      run(
        `etcd-mesos init --config ${name} --no-check --master ${mesos.masterUrl} ${sizes} ${platform.initFlags} ${flags}`,
      ),
    start: (flags = '', name = 'etcd') =>
      attempt(`etcd-mesos start --verbose --config ${name} ${platform.startFlags} ${flags}`),
    /** Runs the delivery that a command has printed, if it has printed one. */
    copyAsPrinted: (output: string, agents = 'a b') =>
      attempt(`AGENTS='${agents}' ${/etcd-mesos deliver --config \/\S+/.exec(output)?.[0] ?? ':'}`),
    edit(values: object, file = 'etcd/options.json'): void {
      const old: object = JSON.parse(readFileSync(join(home, file), 'utf8'));
      writeFileSync(join(home, file), JSON.stringify({ ...old, ...values }));
    },
    async view(): Promise<PublishedView> {
      const { output } = await attempt(`${platform.program} status --json --config etcd`);
      return publishedViewSchema.parse(JSON.parse(output));
    },
    async loseSite(): Promise<void> {
      await platform.lose();
      await mesos.close();
      mesos = await newMesos();
    },
  };
}

export type Site<P extends TestPlatform = TestPlatform> = Awaited<ReturnType<typeof openSite<P>>>;

export const onSystemd: OpenPlatform<TestPlatform & SystemdHost & { readonly port: number }> = async (
  context,
  home,
) => {
  const host = await bootSystemd(context, home);
  // A rehearsal takes the second.
  const [port = 0] = await freePorts(2);
  const run = async (commands: string): Promise<string> =>
    succeeded(await type(host.enter(), home, commands));
  return {
    ...host,
    port,
    initFlags: `--archive /mnt/archive --listen 127.0.0.1 --port ${port} --artifact checkout`,
    startFlags: '',
    program: 'etcd-mesos',
    processes: () => run('systemctl show --property=MainPID --value etcd-mesos-etcd'),
    installation: () =>
      run(`for file in $(find /etc /run -path '*/etcd-[mp]*' ! -path '/run/systemd/*' | sort) /mnt/*; do
          stat -c '%n %U %a' $file; [ ! -f $file ] || cat $file
        done
        systemctl show --property=SubState,UnitFileState,NeedDaemonReload etcd-mesos-etcd etcd-proxy-etcd`),
    lose: host.replace,
  };
};
