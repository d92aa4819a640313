import { parseArgs } from 'node:util';
import type { NextStep } from '../../../src/assessment/phrase.ts';
import { assert } from '../../../src/base/assert.ts';
import type { SourceChoice } from '../../../src/protocol/record/recovery.ts';
import type { RecoveryOutlook } from '../../../src/protocol/recovery/outlook.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import { replaceHardware, type Stage } from './disaster.ts';

/* What the words that `status` prints in an outage mean to a person. */

export interface Status extends NextStep {
  readonly advice: string;
  readonly outlook: RecoveryOutlook;
}

/** Does what the advice asks for before its command. Returns whether to run the command, or to read `status` again. */
export function meetCondition(stage: Stage, { advice, command }: Status): 'run' | 'read-again' {
  const { world, random } = stage;
  const hostsIn = (text: string): readonly string[] =>
    world.hosts.filter((host) => text.includes(world.hostnameOf(host)));
  if (
    advice.includes('If you can, repair the archive first') &&
    world.archive !== null &&
    random.chance(0.5)
  ) {
    world.archive.heal();
    world.network.heal(world.archive.host);
    if (advice.includes('ask status again')) return 'read-again';
  }
  if (/a member’s host or the archive is back|add an agent or bring a host back/.test(advice))
    replaceHardware(stage);
  if (advice.includes('make sure that they are off')) for (const host of hostsIn(command)) world.reboot(host);
  for (const { host, commandLine, kill } of advice.includes('never start it again')
    ? world.etcd.running
    : []) {
    if (!command.split(' ').includes(`${host}:${commandLine.peerPort}`)) continue;
    if (world.hosts.includes(host)) world.reboot(host);
    else kill('SIGKILL');
  }
  for (const host of advice.includes('until you stop that etcd') ? hostsIn(advice) : []) {
    world.killSupervisor(host, { orphan: false });
    world.killEtcd(host);
  }
  return 'run';
}

const OPTIONS = {
  source: { type: 'string' },
  'host-off': { type: 'string', multiple: true },
  'allow-no-authentication': { type: 'boolean' },
  force: { type: 'boolean' },
  direct: { type: 'boolean' },
  master: { type: 'string' },
} as const;
const by = 'operator';

/** What the printed command sends to the scheduler, or `null` if it only reads. */
export function commandOf(
  { command, outlook }: Status,
  override: SourceChoice | null,
): OperatorCommand | null {
  const { values, positionals } = parseArgs({
    args: command.split(' '),
    options: OPTIONS,
    allowPositionals: true,
  });
  const words = positionals.join(' ');
  const force = values.force === true;
  if (words === 'status' || words === 'plan show recovery') return null;
  if (words === 'plan resume recovery')
    return { kind: 'plan', plan: 'recovery', verb: 'continue', step: null, force, by };
  if (words.startsWith('member resume '))
    return { kind: 'pod', verb: 'resume', slot: positionals[2] ?? '', force, by };
  if (words === 'tls rotate-ca') return { kind: 'tls', verb: 'rotate-ca', force, by };
  assert(words === 'recover', `the simulated operator does not know the command "${command}"`);
  // `recover` waits for the archive, and then takes the first choice unless --source names another.
  if (outlook.isReadingArchive && values.source !== 'disks') return null;
  const advised = outlook.choices.find(({ source }) => source === (values.source ?? source));
  assert(advised !== undefined, `advice violated: "${command}" has no such source: ${outlook.message}`);
  return {
    kind: 'recover',
    by,
    outage: outlook.outage,
    source: (outlook.choices.find(({ source }) => source === override) ?? advised).source,
    hostsOff: values['host-off'] ?? [],
    mayDropAuthentication: values['allow-no-authentication'] === true,
  };
}
