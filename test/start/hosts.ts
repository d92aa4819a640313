import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { skipUnless, skipWithout } from '../needs.ts';
import { until } from '../wait.ts';

/* Hosts with an /etc of their own. They share this machine's network and temporary folder, and end with the test. */

const BOOT_MS_MAX = 120_000;
const run = promisify(execFile);

/** Resolves once the command has printed that its namespaces are ready. Until then, nothing may enter them. */
async function isolate(words: readonly string[], cwd: string): Promise<ChildProcess> {
  const child = spawn('setpriv', ['--pdeathsig=KILL', ...words], { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
  const [first] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
  if (!`${first}`.startsWith('isolated')) throw new Error(`no namespaces: ${words.join(' ')}`);
  return child;
}

/** A script for {@link holdMounts} that gives the host an /etc of its own. */
export const OWN_ETC =
  'mkdir etc work; mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work" etc /etc';

/** Runs the script in a new mount namespace, and returns the words that enter it. */
export async function holdMounts(
  context: TestContext,
  cwd: string,
  script: string,
): Promise<readonly string[]> {
  skipWithout(context, 'unshare', 'nsenter', 'setpriv');
  skipUnless(
    context,
    spawnSync('unshare', ['--mount', 'true']).status === 0,
    'the right to mount in a new namespace',
  );
  mkdirSync(cwd, { recursive: true });
  const holder = await isolate(
    ['unshare', '--mount', 'sh', '-ec', `${script}\necho isolated; exec cat`],
    cwd,
  );
  context.onTestFinished(() => void holder.kill());
  return ['nsenter', `--target=${holder.pid}`, '--mount'];
}

/** Like {@link holdMounts}, for a host that also sees only its own processes. */
export async function holdProcesses(
  context: TestContext,
  cwd: string,
  script: string,
): Promise<readonly string[]> {
  const withMounts = await holdMounts(context, cwd, script);
  const unshare = ['unshare', '--pid', '--kill-child', '--mount-proc'];
  const parent = await isolate([...withMounts, ...unshare, 'sh', '-c', 'echo isolated; exec cat'], cwd);
  context.onTestFinished(() => void parent.kill('SIGKILL'));

  const pid = readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8').trim();
  return ['nsenter', `--target=${pid}`, '--mount', '--pid'];
}

export const UNITS = '/etc/systemd/system';

/** Returns the commands that write a service's drop-in, as `systemctl edit` does, but without a reload. */
export function dropIn(service: string, ...lines: readonly string[]): string {
  const folder = `${UNITS}/${service}.service.d`;
  const words = ['[Service]', ...lines].map((line) => `'${line}'`).join(' ');
  return `mkdir -p ${folder}; printf '%s\\n' ${words} >${folder}/override.conf`;
}

export const DISKS: readonly string[] = ['archive', 'far-away'];

/** An overlay stands in for a network file system, because the kernel shows no disk under either. */
function mountDisk(name: string): string {
  const layers = `$PWD/${name}.layers`;
  return `mkdir ${name} ${layers}; mount -t tmpfs layers ${layers}; mkdir -m 755 ${layers}/lower ${layers}/upper ${layers}/work
    mount -t overlay -o lowerdir=${layers}/lower,upperdir=${layers}/upper,workdir=${layers}/work ${name} ${name}`;
}

export interface SystemdHost {
  /** The words before a command that runs there. */
  readonly enter: () => readonly string[];
  /** Where this process finds a file of the host. */
  readonly pathOf: (file: string) => string;
  /** Cuts the power, and boots with these of the {@link DISKS} below /mnt. */
  readonly reboot: (disks?: readonly string[]) => Promise<void>;
  /** Boots a new host in its place. Only the disks are the same. */
  readonly replace: () => Promise<void>;
}

export async function bootSystemd(context: TestContext, directory: string): Promise<SystemdHost> {
  skipUnless(context, existsSync('/lib/systemd/systemd'), 'systemd');
  const [, cgroups] = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/self/mounts', 'utf8')) ?? [];
  skipUnless(context, cgroups !== undefined, 'a writable cgroup2');
  const cgroup = `${cgroups}/${basename(directory)}`;
  const root = join(directory, 'host');
  const mounts = DISKS.map(mountDisk);
  const withDisks = await holdMounts(context, join(directory, 'disks'), mounts.join('\n'));
  let parent: ChildProcess | null = null;
  let pid = '';
  const enter = (): readonly string[] => ['nsenter', `--target=${pid}`, '--mount', '--pid'];
  const ask = (...words: readonly string[]) => run('env', [...enter(), ...words]);

  const boot = async (disks = DISKS): Promise<void> => {
    mkdirSync(root, { recursive: true });
    mkdirSync(cgroup);
    const inCgroup = ['sh', '-ec', 'echo 0 >"$0/cgroup.procs"; exec "$@"', cgroup];
    const unshare = ['unshare', '--pid', '--kill-child', '--mount-proc', '--cgroup', '--uts', '--ipc'];
    const script = ['env', '-C', root, 'sh', join(import.meta.dirname, 'boot-systemd.sh'), ...disks];
    parent = await isolate([...withDisks, ...inCgroup, ...unshare, ...script], root);
    pid = readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8').trim();
    await until('the boot', BOOT_MS_MAX, () => ask('systemctl', 'is-active', 'systemd-journald'));
  };
  // An orderly shutdown would remount file systems that this machine uses.
  const powerOff = async (): Promise<void> => {
    parent?.kill('SIGKILL');
    if (existsSync(cgroup))
      await until('the host’s last process', BOOT_MS_MAX, () =>
        run('find', [cgroup, '-type', 'd', '-delete']),
      );
  };
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail')
      console.log(await ask('journalctl', '--lines=30').then(({ stdout }) => stdout, String));
    await powerOff();
  });
  await boot();
  return {
    enter,
    pathOf: (file) => `/proc/${pid}/root${file}`,
    reboot: async (disks) => {
      await powerOff();
      await boot(disks);
    },
    replace: async () => {
      await powerOff();
      rmSync(root, { recursive: true });
      await boot();
    },
  };
}
