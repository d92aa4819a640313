import { CodedError } from '../../base/errors.ts';
import type { Message } from '../../base/message.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import {
  locationsShownIn,
  NO_LOCATIONS,
  objectionsToKeyOmission,
  objectionsToOmissions,
} from '../../protocol/options/forgotten-locations.ts';
import { forbiddenChanges } from '../../protocol/options/option-groups.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { adminRouterRoute } from '../http/admin-router.ts';
import {
  type DcosService,
  describeService,
  type ServiceDescription,
  type ServiceUpdate,
} from '../http/cosmos.ts';
import { createSchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { keepsFailing } from './absent-scheduler.ts';
import { readPackageValues } from './app-options.ts';
import { defaultsOf, type JsonObject, merge } from './package-template.ts';
import { createPackageWording } from './package-wording.ts';

/* Cosmos checks only the schema of an update. Marathon then ends every old scheduler first, and rolls nothing back. */

/** `dcos etcd update start` has not sent the options, because the scheduler would exit, or stop its backups. */
class UpdateCheckError extends CodedError<'would-not-start'> {}

export interface UpdateRisks {
  readonly warnings: readonly string[];
  /** What the restart would lose, or `null`. */
  readonly loss: string | null;
}

const [ATTEMPTS, RETRY_MS] = [3, 1_000];

/** Rejects if the scheduler could not start after the update. It need not be running now. */
export async function checkUpdate(service: DcosService, update: ServiceUpdate): Promise<UpdateRisks> {
  const [description, running] = await Promise.all([describeService(service), observe(service)]);
  const warnings = checkOptions(description, update, running);
  if (typeof running === 'object') return { warnings, loss: lossOf(running) };
  const unknown = 'no scheduler answers, so it is unknown whether its restart loses buffered revisions';
  return { warnings: running === 'silent' ? [...warnings, unknown] : warnings, loss: null };
}

type Running = PublishedView | 'fails' | 'silent';

async function observe(service: DcosService): Promise<Running> {
  const client = createSchedulerClient(adminRouterRoute(service.cluster, service.name));
  const clock = createSystemClock();
  for (let left = ATTEMPTS - 1; ; left -= 1) {
    const view = await client.view().catch(() => null);
    // Before its first pass, a scheduler may show no members.
    if (view !== null && view.counters.passes > 0) return view;
    if (await keepsFailing(service, clock)) return 'fails';
    if (left === 0) return 'silent';
    await clock.sleep(RETRY_MS);
  }
}

function checkOptions(
  { package: { config, resource, marathon }, resolvedOptions }: ServiceDescription,
  { options = {}, replace }: ServiceUpdate,
  running: Running,
): readonly string[] {
  const template = Buffer.from(marathon?.v2AppMustacheTemplate ?? '', 'base64').toString();
  const read = (given: JsonObject): ReturnType<typeof readPackageValues> =>
    readPackageValues({ ...merge(defaultsOf(config ?? {}), given), resource }, template);
  const after = read(replace ? options : merge(resolvedOptions ?? {}, options));
  if (after === null) return ['the options were not checked, because they do not render the package’s app'];
  if ('problems' in after) throw wouldNotStart(after.problems);

  const before = resolvedOptions ? read(resolvedOptions) : null;
  const stored = before === null || 'problems' in before ? null : before.options;
  const { render } = createPackageWording(template);
  const omissions = omissionsIn(after.options, stored, running);
  if (omissions.length > 0) throw refusal('this update would stop backups', omissions.map(render).join('\n'));

  const skipped = (why: string): readonly string[] => [
    ...after.warnings,
    `a change of the role, storage or ZooKeeper path was not checked, because ${why}`,
  ];
  // The stored options may be the mistake that this update takes back.
  if (running === 'fails') return skipped('Marathon shows that the scheduler fails');
  if (running !== 'silent' && running.members.every(({ seat }) => seat === null)) return after.warnings;
  if (stored === null) return skipped('the stored options cannot be read');
  const changes = forbiddenChanges(stored, after.options);
  if (changes.length > 0) throw wouldNotStart(changes.map(render).join('\n'));
  return after.warnings;
}

function omissionsIn(
  after: SchedulerOptions,
  stored: SchedulerOptions | null,
  running: Running,
): readonly Message[] {
  if (running === 'fails') return [];
  if (running === 'silent') return objectionsToOmissions(after, stored ?? NO_LOCATIONS);

  const ofKey = stored === null ? [] : objectionsToKeyOmission(stored, after, running);
  return [...objectionsToOmissions(after, locationsShownIn(running)), ...ofKey];
}

function wouldNotStart(problems: string): UpdateCheckError {
  return refusal('the scheduler would not start with these options', problems);
}

function refusal(result: string, problems: string): UpdateCheckError {
  return new UpdateCheckError('would-not-start', `${result}:\n${problems}`, {
    hint: 'Nothing was changed. If the check is wrong, for example about another release, add --no-check.',
  });
}

/** What the restart of a scheduler loses whose spool is in its sandbox, as the package's always is. */
export function lossOf(view: PublishedView): string | null {
  if (view.archive === null) return null;
  const { state, spooledBytes, archivedRevision, seenRevision } = view.archive;
  const first = BigInt(archivedRevision) + 1n;
  if (first > BigInt(seenRevision) || (spooledBytes === 0 && state !== 'away' && state !== 'refused'))
    return null;
  return (
    `revisions ${first} to ${seenRevision} are not archived yet, and a restart loses the scheduler’s buffer of them. ` +
    'Those that etcd has compacted can then never be restored to. If you can, repair the archive first.'
  );
}
