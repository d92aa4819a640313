import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Command } from 'commander';
import { IN_PRIVATE_MACHINE, missingForNodes } from './machine.ts';
import type { TrialSettings } from './trial.ts';

/*
 * The part of `./scripts/up --kubernetes` that stays outside the namespaces. It opens the one port that the machine
 * sees, and hands it to trial.ts, which runs inside. If this process is killed, the inside stops and cleans up.
 */

const command = new Command('./scripts/up')
  .description(
    'Start Mesos, etcd, a Kubernetes control plane and two nodes in private namespaces, until Ctrl-C.\n' +
      'It needs root, and lists the programs that are missing. See docs/kubernetes.md.',
  )
  .usage('--kubernetes [directory] [options] [-- <scheduler options>]')
  .option(
    '--kubernetes [directory]',
    'Directory with the Kubernetes programs; default: KUBERNETES_DIR, or look in PATH',
  )
  .option('--image <files...>', 'Images from docker save for the nodes, which cannot reach a registry', [])
  .option('--keep', 'Keep the temporary directory, with the logs', false)
  .argument('[options...]', 'Options to pass to the etcd scheduler')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();
const flags = command.opts<{ kubernetes?: string | true; image: readonly string[]; keep: boolean }>();

const inPath = process.env['PATH']
  ?.split(':')
  .find((folder) => existsSync(path.join(folder, 'kube-apiserver')));
const given = typeof flags.kubernetes === 'string' ? flags.kubernetes : process.env['KUBERNETES_DIR'];
const settings: TrialSettings = {
  programs: path.resolve(given || inPath || '.'),
  images: flags.image.map((file) => path.resolve(file)),
  temporary: path.resolve(tmpdir()),
  keep: flags.keep,
  schedulerArgs: command.args,
};
for (const file of settings.images) {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
    command.error(`error: --image ${file} is not a file`);
}
const missing = missingForNodes(settings.programs);
if (missing.length > 0) {
  command.error(
    ['Kubernetes needs what is missing here:', ...missing.map((line) => `  ${line}`)].join('\n') +
      `\nKubernetes' programs were looked for in ${settings.programs}. To change that, use --kubernetes DIRECTORY.`,
  );
}

const port = createServer().listen(0, '127.0.0.1');
await once(port, 'listening');
const [program, ...args] = [
  ...IN_PRIVATE_MACHINE,
  process.execPath,
  path.join(import.meta.dirname, 'trial.ts'),
];
// No HTTP proxy can be reached from inside.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name)));
// In a session of its own, it outlives a signal to this process group, and can clean up.
const inside = spawn(program, args, { env, detached: true, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
inside.send(settings, port, () => port.close());
// Until the trial listens for it, a signal could interrupt the setup of the namespaces.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(signal, () => inside.connected && inside.disconnect());
await once(inside, 'exit');
process.exit(inside.exitCode ?? 1);
