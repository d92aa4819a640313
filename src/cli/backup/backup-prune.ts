import { type Command, InvalidArgumentError } from 'commander';
import { formatDuration, HOUR_MS, parseDurationMs } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import {
  formatThinning,
  isThinning,
  longerOf,
  NO_THINNING,
  parseThinning,
  type Thinning,
  thinningKind,
} from '../../protocol/options/thinning.ts';
import type { RemovalPlan, RetentionPolicy } from '../../runtime/archive/archive-place.ts';
import { isDirectory } from '../common/directory-defaults.ts';
import { integerParser, parserOf } from '../common/option-values.ts';
import { prettyJson } from '../common/output.ts';
import { type ArchiveFlags, addArchiveOptions } from './archive-flags.ts';
import { progressOn } from './progress.ts';

interface PruneFlags extends ArchiveFlags {
  readonly config?: string;
  readonly keepFulls?: number;
  readonly keepThinned?: string;
  /** How long revisions stay restorable, in milliseconds. */
  readonly keep?: number;
  readonly yes?: boolean;
}

const DEFAULT_FULLS = 7;
const DEFAULT_DAYS = 30;
const USUAL: RetentionPolicy = { keepFulls: DEFAULT_FULLS, keepMs: DEFAULT_DAYS * 24 * HOUR_MS };
const FEW_OBJECTS = 1000;
const never = new AbortController().signal;

/** Registers `etcd-mesos backup prune`. The scheduler also prunes the archive after each full backup. */
export function registerPrune(command: Command): void {
  addArchiveOptions(command.command('prune'))
    .description('Show which old backups can be deleted, or delete them')
    .option(
      '--keep-fulls <count>',
      `Minimum number of recent full backups to keep (default: ${DEFAULT_FULLS})`,
      integerParser(1, 10_000),
    )
    .option(
      '--keep <duration>',
      `How far back in time restores must remain possible (default: ${DEFAULT_DAYS}d)`,
      parseKeep,
    )
    .option(
      '--keep-thinned <rule>',
      'Replace the archive’s rule for older backups, such as daily=60,weekly=26,monthly=12, or none',
      parserOf(thinningKind),
    )
    .option('--yes', 'Delete the backups; this cannot be undone')
    .addHelpText(
      'after',
      `
The newest revision always stays restorable, and the archive's rule and pins
hold. With a rule, the scheduler's retention is the default. With --config,
the default is the longer of that and the directory's retention.`,
    )
    .action(prune);
}

async function prune({ keepFulls, keep, keepThinned, yes = false, ...flags }: PruneFlags): Promise<void> {
  const {
    describeDamagedEpoch,
    openArchiveToChange,
    planRemovals,
    readRetention,
    removePlanned,
    replaceRule,
  } = await import('../../runtime/archive/archive-place.ts');
  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  const archive = await openArchiveToChange(flags, { readOnly: !yes }, never);
  const [stored, atMs] = [await readRetention(archive, never), createSystemClock().wallMs()];
  const confirmed = (keepThinned && parseThinning(keepThinned)) || undefined;
  const defaults = await defaultsOf(flags, stored.window, keep !== undefined);
  const window = { keepFulls: keepFulls ?? defaults.keepFulls, keepMs: keep ?? defaults.keepMs };
  const thinning = longerOf(stored.thinning, defaults.thinning ?? NO_THINNING);
  const plan = await planRemovals(archive, { ...window, thinning, confirmed }, atMs, never);
  const isJson = flags.json === true;
  if (!isJson) {
    for (const damaged of plan.damagedEpochs) process.stdout.write(`${describeDamagedEpoch(damaged)}\n`);
    const rule = confirmed === undefined ? { ...stored, thinning } : stored;
    process.stdout.write(renderRule(rule, confirmed, yes) + renderPlan(plan, window.keepMs, yes));
  }
  const progress = progressOn(process.stderr, { isWanted: !isJson });
  const onProgress = (done: number): void => {
    if (done > FEW_OBJECTS) progress.step({ step: 'deleting', done, total: null, unit: 'objects' });
  };
  let removedObjects = 0;
  if (yes) {
    const store = async (): Promise<void> =>
      confirmed && (await replaceRule(archive, { ...window, thinning: confirmed, atMs }, never));
    // A full disk takes the rule only once there is room.
    const isStored = await store().then(
      () => true,
      (error: unknown) => (hasCode(error, 'full') ? false : Promise.reject(error)),
    );
    removedObjects = await removePlanned(archive, plan, { onProgress, signal: never }).finally(() =>
      progress.end(),
    );
    if (!isStored) await store();
  }
  if (isJson) process.stdout.write(`${prettyJson({ ...plan, removedObjects })}\n`);
  else if (yes) process.stdout.write(`${countOf(removedObjects, 'object')} deleted\n`);
}

async function defaultsOf(
  { config, archive }: PruneFlags,
  stored: RetentionPolicy | null,
  isPeriodTyped: boolean,
): Promise<RetentionPolicy> {
  if (!config) return stored ?? USUAL;
  const { fileRetention, retentionDefaults } = await import('../../runtime/setup/command-defaults.ts');
  if (isDirectory(config)) return await retentionDefaults(config, archive, stored, USUAL);
  // ETCD_MESOS_CONFIG may name a file that only the scheduler's user can read.
  return isPeriodTyped ? (stored ?? USUAL) : await fileRetention(config, stored ?? USUAL);
}

function renderRule(
  { thinning, pins }: { readonly thinning: Thinning; readonly pins: readonly unknown[] },
  confirmed: Thinning | undefined,
  isConfirmed: boolean,
): string {
  const pinned = pins.length > 0 ? `${countOf(pins.length, 'pin')} will be obeyed\n` : '';
  if (confirmed === undefined)
    return `${isThinning(thinning) ? `older backups are thinned: ${formatThinning(thinning)}\n` : ''}${pinned}`;
  return (
    `the rule ${isConfirmed ? 'changes' : 'would change, with --yes,'} from ${formatThinning(thinning)} to ${formatThinning(confirmed)}; ` +
    `a scheduler with a longer --archive-keep-thinned lengthens it again\n${pinned}`
  );
}

function renderPlan(
  { fulls, logs, epochs, leftovers, fullsKept, wayBack, held }: RemovalPlan,
  keepMs: number,
  isConfirmed: boolean,
): string {
  const sizeBytes = fulls.reduce((sum, full) => sum + full.sizeBytes, 0);
  const removals = [
    ...fulls.map(
      (full) =>
        `full backup ${full.name} of epoch ${full.epoch}: revision ${full.revision}, ${formatBytes(full.sizeBytes)}`,
    ),
    ...logs.map(({ epoch, first, last }) => `log segments ${first} to ${last} of epoch ${epoch}`),
    ...epochs.map((epoch) => `epoch ${epoch}, which will have no backups left`),
    ...leftovers.map((key) => `${key}, left over from an incomplete full backup`),
  ];
  const kept = `${countOf(fullsKept, 'full backup')} and all revisions from the last ${formatDuration(keepMs)}`;
  const lines = [
    ...(held === null ? [] : [`keeping all completed backups: ${held}`]),
    ...(wayBack === null
      ? []
      : [`full backup ${wayBack} is kept to allow a downgrade to the previous etcd version`]),
    ...(removals.length === 0
      ? [`nothing to delete; ${countOf(fullsKept, 'full backup')} kept`]
      : [
          isConfirmed ? 'deleting:' : 'can be deleted:',
          ...removals.map((line) => `  ${line}`),
          `${countOf(fulls.length, 'full backup')} (${formatBytes(sizeBytes)}) to delete; keeping ${kept}`,
          ...(isConfirmed ? [] : ['nothing was deleted; use --yes to delete']),
        ]),
  ];
  return lines.map((line) => `${line}\n`).join('');
}

function parseKeep(text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== null && durationMs > 0 && durationMs < HOUR_MS && /^\d+$/.test(text.trim())) {
    throw new InvalidArgumentError(
      'A number without a unit means seconds. For days, add a unit, such as 30d.',
    );
  }
  if (durationMs !== null) return durationMs;
  throw new InvalidArgumentError('It must be a duration up to 366d, such as 30d or 12h.');
}
