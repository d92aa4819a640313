import { joinDistinctLines, type Message } from '../../base/message.ts';
import { NONE } from '../../protocol/options/declined.ts';
import { type Values, valuesOf } from '../../protocol/options/directory-options.ts';
import { forbiddenChanges, ONE_START_KEYS } from '../../protocol/options/option-groups.ts';
import { resolveOptions } from '../../protocol/options/option-sources.ts';
import {
  type GivenOptions,
  OPTION_KEYS,
  type OptionKey,
  optionSpec,
  type SchedulerOptions,
} from '../../protocol/options/options.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { fingerprintOf } from '../../protocol/signature.ts';
import type { AdoptionNote } from '../setup/adoption-note.ts';
import type { Facts } from '../setup/choices.ts';
import { readBareDcosService, readBareMarathonApp } from './bare-app.ts';
import { readBareProcess } from './bare-process.ts';
import { type BareService, cannotAdopt } from './bare-service.ts';

/* `init --adopt` writes a directory for a scheduler that has none. It only reads: `start` makes every change. */

export interface Adoption {
  /** The service's own options, with what the operator has typed. None of `init`'s sizes may reach its members. */
  readonly given: Partial<GivenOptions>;
  readonly orderKeyPem: string;
  /** Whether it has backups already. Their key, or their lack of one, cannot change in place. */
  readonly hasArchive: boolean;
  readonly definition: Values;
  readonly note: AdoptionNote;
  /** For the operator. */
  readonly remarks: readonly string[];
}

export interface AdoptionRequest extends Pick<Facts, 'runWith'> {
  /** `true` if `--adopt` has no value. */
  readonly adopt: string | true;
  readonly marathon?: string | undefined;
}

/** A token among the options was visible to others. The rest would be repeated by each start. */
const DROPPED: readonly OptionKey[] = [...ONE_START_KEYS, 'apiToken', 'tls', 'uninstall', 'destroyData'];
/** With another value, the directory would describe another cluster, or lose the backups. */
const FIXED: readonly OptionKey[] = ['frameworkName', 'principal', 'stateDir', 'orderKeyFile', 'zkAuthFile'];
const FIXED_WITH_ARCHIVE: readonly OptionKey[] = ['archive', 'archiveKeyFile'];

export async function prepareAdoption(
  request: AdoptionRequest,
  typed: Partial<GivenOptions>,
): Promise<Adoption> {
  const service = await findService(request, typed);
  const own = withCopies(service, typed);
  const before = resolve(own);
  assertAdoptable(service, before, resolve({ ...own, ...typed }));

  const { record, orderKey } = await service.readState(before);
  if (isUninstalling(record))
    throw cannotAdopt(service.name, 'it is being uninstalled', 'For a new cluster, leave out --adopt.');

  const wasKeyReadable = before.orderKeyFile === null && before.zkAuthFile === null;
  const ownCas = record.tls?.authorities.filter(({ isGiven }) => !isGiven) ?? [];

  const { archive, archiveKeyFile, ...withoutArchive } = own;
  const hasArchive = before.archive !== null;
  // `scale` changes the size without the option.
  const kept = {
    ...(hasArchive ? own : withoutArchive),
    frameworkName: before.frameworkName,
    size: record.size,
  };
  return {
    given: { ...kept, tls: 'required', ...typed },
    orderKeyPem: String(orderKey.privateKey.export({ type: 'pkcs8', format: 'pem' })),
    hasArchive,
    definition: service.definition,
    note: {
      cluster: record.cluster,
      readableKey: wasKeyReadable ? fingerprintOf(orderKey) : null,
      readableCas: wasKeyReadable ? ownCas.map(({ id }) => id) : [],
      uid: service.uid,
    },
    remarks: [
      `Adopted ${service.name}, with its options and its order key. It has not been changed yet.`,
      ...(service.given.apiToken == null ? [] : ['Its API token was not kept. Use admin.token instead.']),
    ],
  };
}

function findService(
  { adopt, runWith, marathon }: AdoptionRequest,
  typed: Partial<GivenOptions>,
): Promise<BareService> {
  const named = adopt === true ? '' : adopt;
  if (runWith === 'systemd') return readBareProcess(named);
  if (runWith !== 'marathon') return readBareDcosService(named || (typed.frameworkName ?? 'etcd'));

  if (marathon === undefined || named === '')
    throw cannotAdopt('the scheduler', 'no app is named', 'Add --adopt APP_ID --marathon URL.');
  return readBareMarathonApp(marathon, named);
}

/** Returns the service's options without the defaults, and with the operator's copies of its files. */
function withCopies(
  { name, given, unreadable }: BareService,
  typed: Partial<GivenOptions>,
): Partial<GivenOptions> {
  const missing = unreadable.filter((key) => typed[key] == null || typed[key] === NONE);
  if (missing.length > 0) {
    const flags = missing.map((key) => `--${optionSpec(key).name} FILE`).join(' ');
    throw cannotAdopt(
      name,
      'it has files or credentials that init cannot read',
      `Name a copy of each: ${flags}`,
    );
  }

  const kept = OPTION_KEYS.filter(
    (key) => given[key] != null && given[key] !== optionSpec(key).initial && !DROPPED.includes(key),
  );
  return Object.fromEntries([
    ...kept.map((key) => [key, given[key]]),
    ...unreadable.map((key) => [key, typed[key]]),
  ]);
}

function resolve(given: Partial<GivenOptions>): SchedulerOptions {
  const file = { name: 'its options', content: valuesOf(given) };
  return resolveOptions({ argv: [], environment: {}, file }).options;
}

function assertAdoptable(
  { name, uid }: BareService,
  before: SchedulerOptions,
  after: SchedulerOptions,
): void {
  if (before.rehearseInto !== null)
    throw cannotAdopt(name, 'it is a rehearsal', 'Name the real cluster’s scheduler.');
  if (uid === null && before.zkState === null) {
    const hint = 'See docs/reference/scheduler-state.md#move-the-state-to-zookeeper';
    throw cannotAdopt(name, 'its state is not in ZooKeeper', hint);
  }

  const fixed = [...FIXED, ...(before.archive === null ? [] : FIXED_WITH_ARCHIVE)];
  const problems: readonly Message[] = [
    ...forbiddenChanges(before, after),
    ...fixed
      .filter((key) => before[key] !== after[key] && !(key === 'zkAuthFile' && before[key] === null))
      .map((key) => `it keeps its --${optionSpec(key).name}, which is ${before[key] ?? 'not set'}`),
  ];
  if (problems.length > 0)
    throw cannotAdopt(name, String(joinDistinctLines(problems)), 'Leave these options out.');
}
