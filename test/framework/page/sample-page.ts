import type { EpochSurvey } from '../../../src/backup/upkeep/survey.ts';
import { resultsOf } from '../../../src/framework/drills/drill-keeper.ts';
import type { PageData } from '../../../src/framework/page/page-data.ts';
import { type DrillReport, NOT_MEASURED } from '../../../src/protocol/api/drill-report.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { sampleArchive, sampleMember, sampleView } from '../sample-view.ts';

export const HOUR_MS = 3_600_000;
export const NOW_MS = sampleView().atMs;

/** A cluster whose safety is proven, with `changes` applied to its status. */
export function provenPage(changes: Partial<PublishedView> = {}, drills = [sampleDrill()]): PageData {
  return {
    view: sampleView({
      archive: sampleArchive(),
      drills: { running: null, ...resultsOf(drills) },
      ...changes,
    }),
    timeline: { entries: [], problem: null },
    window: windowOf([[5, 90]]),
    recoveries: [],
    drills,
  };
}

export const sampleDrill = (changes: Partial<DrillReport> = {}): DrillReport => ({
  ...NOT_MEASURED,
  id: 'drill-1',
  name: 'kill-leader',
  place: 'copy',
  hasOwnData: true,
  startedAtMs: NOW_MS,
  outcome: 'passed',
  size: 3,
  etcdVersion: null,
  problems: [],
  ...changes,
});

/** A survey of the first epoch, which began when revision 90 had been archived. */
export function windowOf(ranges: Ranges) {
  const { lastFull } = sampleArchive();
  const epochs = [epochOf(1, 0, ranges)];
  const survey = { place: '', archiveId: '', owner: '', epochs, damaged: [] };
  return { atMs: NOW_MS, before: { archivedRevision: '90', lastFull }, survey };
}

type Ranges = readonly (readonly [number, number])[];

/** @param ranges the first and last revision of each range. Revision N was archived 100 - N hours ago. */
function epochOf(epoch: number, fork: number, ranges: Ranges): EpochSurvey {
  const timeOf = (revision: number): number => NOW_MS - (100 - revision) * HOUR_MS;
  const parent = fork === 0 ? null : { epoch: epoch - 1, forkRevision: String(fork) };
  return {
    document: { epoch, parent, createdAtMs: timeOf(fork) },
    fulls: ranges
      .map(([from]) => Math.max(from, fork))
      .map((revision) => ({ document: { revision: String(revision), finishedAtMs: timeOf(revision) } })),
    damaged: [],
    log: { lastRevision: String(ranges.at(-1)?.[1]) },
    restorable: ranges.map(([from, to]) => ({
      from: `${from}`,
      to: `${to}`,
      fromMs: timeOf(from),
      toMs: timeOf(to),
    })),
  } as unknown as EpochSurvey;
}

/** A cluster with much wrong, which has `text` wherever the page shows a name or a message. */
export function troubledPage(text: string): PageData {
  const { view, ...rest } = provenPage({
    framework: { name: text, id: text, generation: 1 },
    size: 5,
    epoch: { number: 2, attempt: 1, phase: 'formed', clusterId: text },
    health: { state: 'degraded', voters: 5, healthyVoters: 4, leader: text },
    members: [0, 1, 2, 3, 4].map((at) =>
      sampleMember(at, {
        zone: at < 2 ? text : 'b',
        dbSizeBytes: 2 ** 31 * (0.55 + at / 10),
        dbSizeInUseBytes: 2 ** 31 * (0.45 + at / 10),
        ...(at === 1
          ? { healthy: false, hostname: text, problem: text, warnings: [text], dbSizeBytes: null }
          : {}),
      }),
    ),
    intent: { slot: 'etcd-1', reason: text, step: 'adding a learner' },
    blocked: [{ code: 'no-free-host', slot: 'etcd-0', message: text }],
    warnings: [{ code: 'archive-away', message: text }],
    endpoints: { client: [text], peer: [] },
    archive: sampleArchive({ state: 'away', place: text, problem: text, lagMs: 200_000 }),
  });
  const drills = Array.from(
    { length: 30 },
    (_, at): DrillReport => ({
      ...NOT_MEASURED,
      id: `drill-${at}`,
      name: at % 3 === 0 ? 'lose-majority' : 'kill-leader',
      place: 'copy',
      startedAtMs: NOW_MS - (30 - at) * HOUR_MS,
      outcome: at === 27 || at === 10 ? 'failed' : at === 20 ? 'aborted' : 'passed',
      longestPauseMs: at === 20 ? null : 900 + 40 * at + 300 * (at % 4),
      size: 3,
      etcdVersion: text,
      problems: [text],
    }),
  );
  const entries = ([undefined, 'bad', undefined, 'warning', 'good'] as const).map((level, id) => {
    const atMs = NOW_MS - (5 - id) * HOUR_MS;
    return {
      id,
      sequence: id,
      count: id + 1,
      firstAtMs: atMs - HOUR_MS,
      atMs,
      slot: 'etcd-1',
      text,
      reason: text,
      level,
    };
  });
  const epochs = [
    epochOf(1, 0, [
      [5, 30],
      [38, 70],
    ]),
    epochOf(2, 60, [[38, 90]]),
  ];
  const survey = {
    place: text,
    archiveId: text,
    owner: text,
    epochs,
    damaged: [{ object: text, problem: text }],
  };
  return {
    ...rest,
    view: { ...view, drills: { running: null, ...resultsOf(drills) } },
    drills,
    timeline: { entries, problem: text },
    window: { ...windowOf([]), survey },
  };
}
