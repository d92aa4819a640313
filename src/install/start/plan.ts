import path from 'node:path';
import { joinDistinctLines, type Message, sentences } from '../../base/message.ts';
import type { NamedFiles } from '../../protocol/api/named-files.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import {
  type Locations,
  objectionsToKeyOmission,
  objectionsToOmissions,
} from '../../protocol/options/forgotten-locations.ts';
import { forbiddenChanges, oneStartFlagsOf } from '../../protocol/options/option-groups.ts';
import { type OptionKey, optionSpec } from '../../protocol/options/options.ts';
import { objectionToQuota } from '../../reconcile/updates/quotas.ts';
import { EXIT } from '../../runtime/exit-code.ts';
import { SetupError } from '../setup/setup.ts';
import { mustNotReturn } from './classify-change.ts';
import { switchProblems } from './closing.ts';
import { hasChangedFile, LIVE_FILE_OPTION } from './differences.ts';
import { backupsInTheWay, beginsAfterUninstall, WAYS_PAST_BACKUPS } from './old-backups.ts';
import { adviceIfBare, anotherCluster, isIntruder, twinError, whyAnotherCluster } from './ownership.ts';
import { withFallback } from './plan-fallback.ts';
import type {
  Answer,
  Difference,
  Exit,
  SchedulerService,
  Service,
  Sighting,
  Step,
  Wanted,
} from './platform.ts';

/* Decides what `start` does (rule H9). Everything here is pure. */

/** What the operator has asked for beyond the directory. */
export interface Consent {
  /** `--master` */
  readonly movesSite: boolean;
  /** `--replace-service` */
  readonly replacesOther: boolean;
}

export interface Observation {
  readonly wanted: Wanted;
  readonly service: SchedulerService;
  readonly sighting: Sighting;
  /** Whether the scheduler accepts one of the directory's tokens, or `null` if none has told. */
  readonly acceptsToken: boolean | null;
  /** Why the directory's `--move-from`, or its absence, does not fit the cluster. */
  readonly originProblems: readonly Message[];
  /** Where the cluster is backed up so far. */
  readonly usedLocations: Locations;
  /** The masters that the directory names, which `--master` has not changed yet. */
  readonly storedMasters: readonly string[];
  /** The locations in which an uninstalled cluster's backups were seen, if a new cluster would follow it. */
  readonly oldBackups?: readonly string[];
}

export interface Plan {
  readonly service: Service;
  /** Why the process is started or replaced. Without a reason, it is left running. */
  readonly reasons: readonly Difference[];
  readonly steps: readonly Step[];
  /** Whether the former values are put back if the new process exits over its options. */
  readonly mayRevert: boolean;
  /** Whether the former unit is put back if the new process exits, whatever its code. */
  readonly mayRevertUnit: boolean;
  /** Whether the former values may have worked, so that they are put back if the new process is never launched. */
  readonly replacesWorking: boolean;
  /** Takes back a service that is new, or replaces another cluster's. Empty for any other. */
  readonly withdraw: readonly Step[];
}

export function planScheduler(seen: Observation, consent: Consent): Plan | SetupError {
  const { wanted, service, sighting } = seen;
  const whyForeign = whyAnotherCluster(seen);
  if (service.twin !== undefined && !consent.replacesOther) return twinError(service.name, service.twin);
  if (whyForeign !== null && !consent.replacesOther && !isIntruder(seen))
    return anotherCluster(service.name, whyForeign, adviceIfBare(seen));
  const problems = [
    ...service.problems,
    ...newMistakes(seen),
    ...(whyForeign === null ? problemsForCluster(seen) : []),
  ];
  // The operator can copy a new key to the agents only after this plan has written it.
  const awaitsNewKey = whyForeign !== null && Object.keys(wanted.newFiles).length > 0;
  const refusal =
    wrongSite(seen, consent) ??
    backupsInTheWay(seen.oldBackups ?? []) ??
    wouldNotWork(service.name, problems) ??
    (sighting.state === 'answers' && !awaitsNewKey ? uncopiedFiles(wanted, service, sighting) : null);
  if (refusal !== null) return refusal;
  const isOneStart = [wanted.options, service.installed?.options].some(
    (options) => options != null && oneStartFlagsOf(options).length > 0,
  );
  const isOrdinary = whyForeign === null && !consent.movesSite && !isOneStart;
  const plan = withRestartNotes(
    planOf(service, restartReasons(seen), isOrdinary && sighting.state === 'answers'),
    seen,
  );
  if (service.installed === null || whyForeign !== null) return { ...plan, withdraw: service.withdraw ?? [] };

  const mayHaveWorked = sighting.state === 'answers' || sighting.state === 'silent';
  const update = { ...plan, replacesWorking: mayHaveWorked && service.changes.length > 0 };
  return service.fallback === undefined
    ? update
    : withFallback(update, service.fallback, sighting, isOrdinary);
}

/** A restart ends the clients' connections (rule H1), so neither a new unit nor a new release is a reason for one. */
export function planProxy(
  service: Service,
  { isRunning, servesOther }: { readonly isRunning: boolean; readonly servesOther: boolean },
  consent: Consent,
): Plan | SetupError {
  if (servesOther && !consent.movesSite && !consent.replacesOther)
    return anotherCluster(service.name, 'it serves clients with another token and another master');
  const isOrdinary = isRunning && !servesOther && !consent.movesSite;
  return (
    wouldNotWork(service.name, service.problems) ??
    planOf(service, isRunning ? [] : [{ kind: 'stopped' }], isOrdinary)
  );
}

/** Whether the options for one start have nothing left to do, as when a restore is repeated. */
export function isEstablished({ wanted, service, sighting }: Observation): boolean {
  if (sighting.state !== 'answers' || service.installed?.fingerprint !== wanted.fingerprint) return false;
  const { health, archive } = sighting.view;
  const isSameSite = (['masterUrls', 'zkState', 'archive', 'archiveCopy'] as const).every(
    (key) => `${service.installed?.options?.[key]}` === `${wanted.options[key]}`,
  );
  const hasBackups =
    archive?.lastVerification != null &&
    [archive, archive.copy ?? archive].every(({ state }) => state === 'following');
  const keepsState = !service.changes.some(({ option }) => option === 'stateDir');
  return isSameSite && keepsState && hasBackups && health.state === 'healthy';
}

/** Only a new CA has to pass today's checks. One that the cluster already uses must not keep its scheduler down. */
export function bringsNewCa({ wanted, service }: Observation, { reasons }: Plan): boolean {
  const file = wanted.files['tlsCaCertificateFile'];
  if (file === undefined) return false;
  if (service.installed === null) return wanted.options.bootstrap === 'auto';
  return (
    hasChangedFile(reasons, file) || service.changes.some(({ option }) => option === 'tlsCaCertificateFile')
  );
}

function planOf(service: Service, ofProcess: readonly Difference[], isOrdinary: boolean): Plan {
  const { changes, outdated, prepare, restart } = service;
  const ofValues = changes.map((change): Difference => ({ kind: 'value', ...change }));
  const reasons = [...ofValues, ...outdated, ...ofProcess];
  return {
    service,
    reasons,
    steps: reasons.length === 0 ? prepare : [...prepare, ...restart],
    mayRevert: isOrdinary && changes.length > 0 && !changes.some(mustNotReturn),
    mayRevertUnit: isOrdinary,
    replacesWorking: false,
    withdraw: [],
  };
}

function withRestartNotes(plan: Plan, { sighting, wanted }: Observation): Plan {
  if (plan.reasons.length === 0) return plan;

  const notes = [...plan.service.notes];
  if ('restartRisk' in sighting && sighting.restartRisk !== undefined) notes.push(sighting.restartRisk);
  if (sighting.state === 'answers' && beginsAfterUninstall(wanted, sighting))
    notes.push(
      `No backups were seen from here, but a new cluster needs empty backup locations.\n${WAYS_PAST_BACKUPS}`,
    );
  return { ...plan, service: { ...plan.service, notes } };
}

/** The installed service may have written to such a path, and must still be upgraded. */
function newMistakes({ wanted: { doubts = [] }, service }: Observation): readonly Message[] {
  return doubts
    .filter(
      (doubt) =>
        service.installed === null || service.changes.some(({ option }) => option === doubt.path?.option),
    )
    .map(({ message, hint }) => sentences`${message}. ${hint}`);
}

/** Says why the former values stay away although a process has refused the new ones. */
export function explainNoRevert({ service }: Plan, { code }: Exit): readonly string[] {
  const change = service.changes.find(mustNotReturn);
  if (change === undefined || !OPTION_EXITS.includes(code)) return [];

  const why =
    change.holds === 'release'
      ? 'a former program may not read what the new one has stored'
      : 'a former credential may have been revoked';
  return [`That is because ${change.name} has changed, and ${why}.`];
}

/** A process finds each of these before it acts. */
const OPTION_EXITS: readonly (number | null)[] = [
  EXIT.badOptions,
  EXIT.cannotListen,
  EXIT.etcd,
  EXIT.artifact,
  EXIT.frozen,
];

/** With these too, a process says that it has no cluster to act for: its state, Mesos or its key is against it. */
const REFUSING_EXITS = [...OPTION_EXITS, EXIT.state, EXIT.refused, EXIT.notFirstStart, EXIT.otherCluster];

/** A release that was never launched has stored nothing, and no new credential has taken effect. */
export function revertsAfter({ mayRevert, replacesWorking }: Plan, { code, unlaunched }: Exit): boolean {
  return unlaunched === undefined ? mayRevert && OPTION_EXITS.includes(code) : replacesWorking;
}

export function withdrawsAfter({ withdraw }: Plan, { code, unlaunched }: Exit): boolean {
  return withdraw.length > 0 && (unlaunched !== undefined || REFUSING_EXITS.includes(code));
}

function wrongSite(
  { wanted, service, sighting, storedMasters }: Observation,
  consent: Consent,
): SetupError | null {
  const { bootstrap, masterUrls, stateDir } = wanted.options;
  const installed = service.installed?.options;
  const present = (installed?.masterUrls ?? storedMasters).join();
  if (present === masterUrls.join()) return null;
  // With its record, a scheduler ignores `--bootstrap`, and it may be the one that a living cluster depends on.
  if (consent.movesSite && bootstrap !== 'auto' && service.hasState === true) {
    return new SetupError(
      'other-cluster',
      `${stateDir} still has the state of the cluster at the old master`,
      {
        hint: 'If that cluster is lost, stop its scheduler and move this directory aside. To rehearse, add --rehearse-into.',
      },
    );
  }
  const hasMoved =
    installed?.bootstrap === 'restore' && sighting.state === 'answers' && sighting.view.mesos.subscribed;
  if (consent.movesSite || !hasMoved) return null;
  return new SetupError(
    'check-failed',
    `an unfinished restore runs at ${present}, but the directory names another master`,
    {
      hint: `To finish it, add --master ${present}`,
    },
  );
}

export function wouldNotWork(name: string, problems: readonly Message[]): SetupError | null {
  if (problems.length === 0) return null;
  return new SetupError('check-failed', sentences`${name} would not work:\n${joinDistinctLines(problems)}`, {
    hint: 'It was left as it is. Correct this, and repeat your command.',
  });
}

function problemsForCluster(seen: Observation): readonly Message[] {
  return [
    ...objectionsToOmissions(seen.wanted.options, seen.usedLocations),
    ...harmfulChanges(seen),
    ...quotaProblems(seen),
    ...seen.originProblems,
  ];
}

function harmfulChanges({ wanted, service, sighting }: Observation): readonly Message[] {
  const before = service.installed?.options;
  // The values of a scheduler that fails may be the mistake that this start takes back.
  if (before == null || sighting.state === 'failed' || service.hasState === false) return [];
  if (sighting.state !== 'answers') return forbiddenChanges(before, wanted.options);
  const { members, counters, archive, scheduler } = sighting.view;
  if (counters.passes > 0 && members.every(({ seat }) => seat === null)) return [];
  const states = { archive: archive?.state, archiveCopy: archive?.copy?.state };
  const differing = differingIn(wanted, scheduler.files ?? {}, 'atStart');
  const lockedOut = LOCATION_KEYS.filter(
    ({ key }) => states[key] === 'following' && before[key] === wanted.options[key],
  ).filter(({ keyFile }) => differing.includes(optionSpec(keyFile).name));
  return [
    ...forbiddenChanges(before, wanted.options),
    ...objectionsToKeyOmission(before, wanted.options, sighting.view),
    ...switchProblems(wanted, sighting.view),
    ...lockedOut.map(({ key, keyFile }) => wrongKeyProblem(keyFile, before[key])),
  ];
}

/** If no scheduler tells the size of the data, the new one makes this comparison (rule H13). */
function quotaProblems({ wanted, sighting }: Observation): readonly Message[] {
  if (sighting.state !== 'answers') return [];

  const refusal = objectionToQuota(sighting.view.members, wanted.options.quotaBytes);
  return refusal === null ? [] : [sentences`${refusal.problem}. ${refusal.advice}.`];
}

export const LOCATION_KEYS = [
  { key: 'archive', keyFile: 'archiveKeyFile' },
  { key: 'archiveCopy', keyFile: 'archiveCopyKeyFile' },
] as const;

export const wrongKeyProblem = (keyFile: OptionKey, location: string | null): string =>
  `--${optionSpec(keyFile).name} has another key than the backups in ${location}`;

/** Returns the options whose file the scheduler has with another content than the directory. */
function differingIn({ digests }: Wanted, files: NamedFiles, when: 'atStart' | 'now'): readonly string[] {
  return Object.entries(files)
    .filter(([option, file]) => option in digests && digests[option]?.digest !== file[when])
    .map(([option]) => option);
}

function filesByHost({ view: { scheduler }, tasks }: Answer): readonly (readonly [string, NamedFiles])[] {
  return [[URL.parse(scheduler.url)?.hostname ?? '', scheduler.files ?? {}], ...tasks];
}

/** No restart helps against these, because only the operator can reach the agents. */
export function uncopiedFiles(
  wanted: Wanted,
  { copyLines }: SchedulerService,
  answer: Answer,
): SetupError | null {
  if (copyLines === null) return null;
  const differences = filesByHost(answer).flatMap(([host, files]) => {
    const names = differingIn(wanted, files, 'now').flatMap((option) => {
      const name = wanted.digests[option]?.name ?? '';
      // Of a file that the option names only from now on, the scheduler knows nothing.
      return path.basename(name) === files[option]?.name ? [name] : [];
    });
    return names.length === 0 ? [] : [`${names.join(', ')} on ${host}`];
  });
  if (differences.length === 0) return null;
  return new SetupError(
    'files-differ',
    `these files differ from the directory’s, and still apply: ${differences.join('; ')}`,
    {
      hint: [...copyLines, 'Then repeat your command.'].join('\n'),
    },
  );
}

/** Says how the running scheduler differs from one that would be started now. */
export function differencesOf(
  wanted: Wanted,
  { build }: SchedulerService,
  answer: Answer,
): readonly Difference[] {
  const differences: Difference[] = [];
  if (build !== null && build !== answer.view.build)
    differences.push({ kind: 'build', before: answer.view.build, after: build });

  for (const [, files] of filesByHost(answer)) {
    for (const [option, { name, atStart, now }] of Object.entries(files)) {
      const own = wanted.digests[option];
      const inUse = option === LIVE_FILE_OPTION ? now : atStart;
      if (inUse !== (own?.digest ?? now)) differences.push({ kind: 'file', name: own?.name ?? name });
    }
  }
  return differences;
}

export const livingWriterIn = ({ blocked }: PublishedView): string | undefined =>
  blocked.find(({ code }) => code === 'archive-in-use')?.message;

function restartReasons({ wanted, service, sighting }: Observation): readonly Difference[] {
  if (sighting.state === 'silent') return [];
  if (sighting.state !== 'answers') return [{ kind: sighting.state }];
  if (sighting.view.uninstall?.done === true) return [{ kind: 'uninstalled' }];

  const reasons = differencesOf(wanted, service, sighting).filter(
    (one) => one.kind !== 'file' || !hasChangedFile(service.live ?? [], one.name),
  );
  // Such a scheduler would wait forever.
  if (livingWriterIn(sighting.view) !== undefined) reasons.push({ kind: 'living-writer' });
  return reasons;
}
