import { type Command, InvalidArgumentError } from 'commander';
import { describePeriod } from '../../assessment/retention-status.ts';
import { forgetLosses } from '../../backup/catalogue/listing.ts';
import { pruneIndex } from '../../backup/key-index/indexer.ts';
import { changeRetention, type Retention, readRetention } from '../../backup/log/stored-retention.ts';
import { timeText } from '../../backup/restore/restore-target.ts';
import { planRemovals, type RemovalPlan, removePlanned } from '../../backup/upkeep/retention.ts';
import { longestOf, type RetentionPolicy } from '../../backup/upkeep/retention-policy.ts';
import { type RetentionInForce, retentionInForce } from '../../backup/upkeep/stored-rule.ts';
import { formatPeriod, HOUR_MS, parseDurationMs } from '../../base/duration.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import type { ConfiguredRetention } from '../../install/setup/command-defaults.ts';
import { DEFAULT_KEEP } from '../../protocol/options/archive-options.ts';
import {
  formatThinning,
  isLonger,
  isThinning,
  longerOf,
  NO_THINNING,
  parseThinning,
  type Thinning,
  thinningKind,
} from '../../protocol/options/thinning.ts';
import { integerParser, parserOf } from '../common/option-values.ts';
import { prettyJson, printNote } from '../common/output.ts';
import { textOf } from '../common/text-layout.ts';
import { type ArchiveFlags, addArchiveOptions } from './archive-flags.ts';
import { progressOn } from './progress.ts';

interface PruneFlags extends ArchiveFlags {
  readonly config?: string;
  readonly keepFulls?: number;
  readonly keepThinned?: string;
  /** How long revisions stay restorable, in milliseconds. */
  readonly keep?: number;
  readonly forgetMissing?: true;
  readonly yes?: boolean;
}

const USUAL: RetentionPolicy = { keepFulls: DEFAULT_KEEP.fulls, keepMs: DEFAULT_KEEP.ms };
const FEW_OBJECTS = 1000;
const never = new AbortController().signal;

/** Registers `etcd-mesos backup prune`. The scheduler also prunes the archive after each full backup. */
export function registerPrune(command: Command): void {
  addArchiveOptions(command.command('prune'))
    .description('Show which old backups can be deleted, or delete them')
    .option(
      '--keep-fulls <count>',
      'Minimum number of recent full backups to keep (default: as the archive keeps)',
      integerParser(1, 10_000),
    )
    .option(
      '--keep <duration>',
      'How far back in time restores must remain possible (default: as the archive keeps)',
      parseKeep,
    )
    .option(
      '--keep-thinned <rule>',
      'Replace the archive’s rule for older backups, such as daily=60,weekly=26,monthly=12, or none',
      parserOf(thinningKind),
    )
    .option('--forget-missing', 'With --yes: stop reporting the backups that are missing now')
    .option('--yes', 'Delete the backups; this cannot be undone')
    .addHelpText(
      'after',
      `
The newest revision always stays restorable, and the archive's rule and pins
hold. By default, all that the scheduler or backup follower is set to keep is kept too, whether the
archive, --config or the environment says so.`,
    )
    .action(prune);
}

async function prune({ keepFulls, keep, keepThinned, yes = false, ...flags }: PruneFlags): Promise<void> {
  const { openArchiveToChange } = await import('../../runtime/archive/archive-place.ts');
  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  const archive = await openArchiveToChange(flags, { readOnly: !yes }, never);
  const stored = await readRetention(archive, never);
  const atMs = createSystemClock().wallMs();
  const confirmed = (keepThinned && parseThinning(keepThinned)) || undefined;
  const configured = await configuredFor(flags, keep !== undefined);
  const defaults = defaultsOf(configured, stored);
  const window = { keepFulls: keepFulls ?? defaults.keepFulls, keepMs: keep ?? defaults.keepMs };
  const { thinning } = defaults;
  const storesRule = confirmed !== undefined || isLonger(thinning, stored.thinning);
  const asked = { ...window, thinning, confirmed, storesRule, forgetsMissing: flags.forgetMissing };
  const plan = await planRemovals(archive, asked, atMs, never);

  // A typed period is stored only together with a typed rule. One that nobody has named is never stored.
  const period =
    confirmed === undefined ? { keepFulls: defaults.keepFulls, keepMs: defaults.keepMs } : window;
  const isNamed = !defaults.isPeriodUnknown || (confirmed !== undefined && keep !== undefined);
  const rule = { thinning: confirmed ?? thinning, window: isNamed ? period : null };

  const isJson = flags.json === true;
  if (!isJson) {
    if (confirmed !== undefined)
      process.stdout.write(renderChange(stored.thinning, confirmed, thinningOf(configured), yes));
    else if (isThinning(thinning))
      process.stdout.write(`older backups are thinned: ${formatThinning(thinning)}\n`);
    if (storesRule && stored.window !== null)
      process.stdout.write(renderPeriodChange(stored.window, period, yes));
    if (defaults.isPeriodUnknown && keep === undefined)
      process.stdout.write(
        'the archive has no stored period, so the longest is kept; --keep names another\n',
      );
    if (stored.pins.length > 0)
      process.stdout.write(`${countOf(stored.pins.length, 'pin')} will be obeyed\n`);
    if (flags.forgetMissing)
      process.stdout.write(`missing backups ${yes ? 'are' : 'would be, with --yes,'} forgotten\n`);
    process.stdout.write(renderPlan(plan, periodOf(plan, window.keepMs, atMs), yes));
  }
  const progress = progressOn(process.stderr, { isWanted: !isJson });
  const onProgress = (done: number): void => {
    if (done > FEW_OBJECTS) progress.step({ step: 'deleting', done, total: null, unit: 'objects' });
  };
  let removedObjects = 0;
  if (yes) {
    const store = async (): Promise<void> => {
      if (storesRule) await changeRetention(archive, () => rule, never);
    };
    // A full disk takes the rule only once there is room.
    const isStored = await store().then(
      () => true,
      (error: unknown) => (hasCode(error, 'full') ? false : Promise.reject(error)),
    );
    removedObjects = await removePlanned(archive, plan, { onProgress, signal: never }).finally(() =>
      progress.end(),
    );
    if (!isStored) await store();
    await pruneIndex(archive, never).catch((error: unknown) =>
      printNote(`the index still names keys of the deleted log: ${describeError(error)}`),
    );
    if (flags.forgetMissing) await forgetLosses(archive, never);
  }
  if (isJson) process.stdout.write(`${prettyJson({ ...plan, retained: undefined, removedObjects })}\n`);
  else if (yes) process.stdout.write(`${countOf(removedObjects, 'object')} deleted\n`);
}

async function configuredFor(flags: PruneFlags, isPeriodTyped: boolean): Promise<ConfiguredRetention> {
  const { configuredRetention } = await import('../../install/setup/command-defaults.ts');
  try {
    return await configuredRetention(flags.config, flags);
  } catch (error) {
    // ETCD_MESOS_CONFIG may name a file that only the scheduler's user can read.
    if (!isPeriodTyped) throw error;
    return await configuredRetention(undefined, flags);
  }
}

/** Returns the longest retention that the place or any of the options names. */
function defaultsOf({ policies, isComplete }: ConfiguredRetention, stored: Retention): RetentionInForce {
  const all = [{}, ...policies].map((asked) => retentionInForce(asked, stored));
  const known = all.filter(({ isPeriodUnknown }) => !isPeriodUnknown);
  // The stored period may be that of the original, while this place is a copy that is meant to keep the usual one.
  const replacesUsual = isComplete || (stored.window !== null && isThinning(stored.thinning));
  const { keepMs } = longestOf(known.length > 0 ? known : all);
  const longest = longestOf([...all.map((one) => ({ ...one, keepMs })), ...(replacesUsual ? [] : [USUAL])]);
  return { ...longest, isPeriodUnknown: known.length === 0 };
}

function thinningOf({ policies }: ConfiguredRetention): Thinning {
  return policies.map(({ thinning = NO_THINNING }) => thinning).reduce(longerOf);
}

function renderChange(
  stored: Thinning,
  confirmed: Thinning,
  configured: Thinning,
  isConfirmed: boolean,
): string {
  const lines = [
    `the rule ${isConfirmed ? 'changes' : 'would change, with --yes,'} from ${formatThinning(stored)} to ${formatThinning(confirmed)}; ` +
      'a scheduler or follower with a longer --archive-keep-thinned lengthens it again',
  ];
  if (isLonger(configured, confirmed))
    lines.push(
      `the options still set archive-keep-thinned to ${formatThinning(configured)}, but the typed rule decides what is deleted now`,
    );
  if (isLonger(stored, confirmed))
    lines.push('a second backup location keeps its longer rule until you prune it in the same way');
  return textOf(lines);
}

/** A new rule is stored together with the period, which later prunings obey. */
function renderPeriodChange(stored: RetentionPolicy, next: RetentionPolicy, isConfirmed: boolean): string {
  if (stored.keepMs === next.keepMs && stored.keepFulls === next.keepFulls) return '';
  const verb = isConfirmed ? 'changes' : 'would change, with --yes,';
  return `the stored period ${verb} from ${describePeriod(stored)} to ${describePeriod(next)}\n`;
}

/** An earlier pruning may have kept less than this one would. */
function periodOf({ logSinceMs }: RemovalPlan, keepMs: number, nowMs: number): string {
  const isShorter = logSinceMs !== undefined && logSinceMs > nowMs - keepMs;
  return isShorter ? `since ${timeText(logSinceMs)}` : `from the last ${formatPeriod(keepMs)}`;
}

function renderPlan(
  { fulls, logs, epochs, leftovers, fullsKept, wayBack, held }: RemovalPlan,
  period: string,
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
  const kept = `${countOf(fullsKept, 'full backup')} and all revisions ${period}`;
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
  return textOf(lines);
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
