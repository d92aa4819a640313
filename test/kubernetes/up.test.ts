import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { missingForNodes } from '../../scripts/kubernetes/machine.ts';
import { skipUnless } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { GiveUp, until } from '../wait.ts';
import { KUBERNETES_DIR } from './control-plane.ts';

/* scripts/up installs and builds, and then runs this program for --kubernetes. */

const UP = join(import.meta.dirname, '../../scripts/kubernetes/up.ts');
const WAIT_MS_MAX = 600_000;
const MACHINE = `ip -o link | cut -d : -f 2; ip route; iptables-save | grep -c KUBE; cat /etc/hosts; ls -d /var/lib/kube* /run/machine
  cd /proc/sys; cat net/ipv4/ip_forward vm/overcommit_memory kernel/panic kernel/panic_on_oops`;
const machineNow = (): string => spawnSync('sh', ['-c', MACHINE], { encoding: 'utf8' }).stdout;

/** Reads a file of each process whose environment mentions `directory`. */
function readOfProcesses(directory: string, file: string): readonly string[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const isOurs = readFileSync(`/proc/${pid}/environ`, 'utf8').includes(directory);
      return isOurs ? [readFileSync(`/proc/${pid}/${file}`, 'utf8')] : [];
    } catch {
      return [];
    }
  });
}

function startUp(context: TestContext) {
  const missing = missingForNodes(KUBERNETES_DIR);
  skipUnless(context, missing.length === 0, missing.join(', '));
  const directory = temporaryDirectory(context);
  const before = machineNow();
  const up = spawn(process.execPath, [UP, '--kubernetes', KUBERNETES_DIR], {
    env: { ...process.env, TMPDIR: directory, STARTED_FOR: directory },
    detached: true,
  });
  // The pipes close when the last process that was started has ended.
  const closed = once(up, 'close');
  context.onTestFinished(async () => {
    up.kill();
    await closed;
  });
  let output = '';
  for (const stream of [up.stdout, up.stderr])
    stream.on('data', (chunk: Buffer) => (output += String(chunk)));
  const printed = (text: string): Promise<string> =>
    until(`"${text}" in the output`, WAIT_MS_MAX, () => {
      if (up.exitCode !== null) throw new GiveUp(output);
      return output.includes(text) && output;
    });
  /** Signals the process group, as a terminal does, and checks that nothing is left. */
  const end = async (signal: NodeJS.Signals): Promise<number | null> => {
    expect(machineNow()).toBe(before);
    const [cgroup = ''] = /private-machine\.\w+/.exec(readOfProcesses(directory, 'cgroup').join()) ?? [];
    const cgroups = (): string =>
      execFileSync('sh', ['-c', `find /sys/fs/cgroup -name ${cgroup} 2>/dev/null; true`], {
        encoding: 'utf8',
      });
    expect(cgroups()).not.toBe('');
    process.kill(-(up.pid ?? Number.NaN), signal);
    await closed;
    expect([readOfProcesses(directory, 'cmdline'), readdirSync(directory), cgroups(), machineNow()]).toEqual([
      [],
      [],
      '',
      before,
    ]);
    return up.exitCode;
  };
  return { directory, printed, end };
}

test('the commands that it prints start a pod, a node is restarted, and Ctrl-C leaves nothing behind', async (context) => {
  const { directory, printed, end } = startUp(context);
  const commands = (await printed('Ctrl-C')).match(/^ {2}(export|kubectl) .*$/gm) ?? [];
  const env = { PATH: '/usr/bin:/bin', KUBECACHEDIR: join(temporaryDirectory(context), 'cache') };
  const { stdout } = await promisify(execFile)('sh', ['-ec', commands.join('\n')], { env, cwd: directory });
  expect(stdout).toMatch(/^web +1\/1 +Running .* node-2 .*\nweb\n$/m);
  const kubectl = (words: string) =>
    promisify(execFile)('sh', ['-ec', `${commands[0]}; kubectl ${words}`], { env });
  await kubectl('delete node node-1');
  await printed('node-1 has ended, and is started again');
  await until('node-1 to return', WAIT_MS_MAX, () => kubectl('wait --for=condition=Ready node/node-1'));
  expect(await end('SIGINT')).toBe(0);
});

test('SIGKILL while the nodes start leaves nothing behind', async (context) => {
  const { directory, printed, end } = startUp(context);
  await printed('starting the control plane');
  await until('containerd', WAIT_MS_MAX, () => readOfProcesses(directory, 'comm').includes('containerd\n'));
  await end('SIGKILL');
});

test('it says which programs are missing, and where to get them', (context) => {
  const { status, stderr } = spawnSync(process.execPath, [UP, '--kubernetes', temporaryDirectory(context)], {
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([2, expect.stringContaining('kubelet (https://kubernetes.io/')]);
});
