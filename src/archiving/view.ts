import type { ArchiverStatus } from '../backup/archiver/archiver-status.ts';
import type { RestoreTest } from '../backup/catalogue/catalogue.ts';
import type { KnownFull } from '../backup/pass/upkeep-status.ts';
import { type Message, messageFields } from '../base/message.ts';
import type { PublishedArchive, PublishedCopy } from '../protocol/api/archive-view.ts';
import type { Findings, Observation, SeenFirst, SeenSecond, SeenSpool } from './observation.ts';

export function viewOf({ first, second, spool }: Observation): PublishedArchive {
  return {
    ...viewFirst(first),
    ...viewSpool(spool, first),
    ...viewFindings(first.findings),
    ...(second !== null && { copy: { ...viewSecond(second), ...viewFindings(second.findings) } }),
  };
}

function viewFirst(first: SeenFirst): PublishedArchive {
  const numbers: Partial<ArchiverStatus> = first.numbers ?? {};
  const { lastFull, lastProof, work } = numbers;

  return {
    place: first.location,
    ...(first.opened ?? { id: null }),
    state: first.state,
    ...viewProblem(first.problem),
    archivedRevision: String(numbers.archivedRevision ?? 0n),
    seenRevision: String(numbers.seenRevision ?? 0n),
    waitingBytes: numbers.waitingBytes ?? 0,
    spooledBytes: numbers.spooledBytes ?? 0,
    lastFull: lastFull ? viewFull(lastFull) : null,
    fullWanted: numbers.fullWanted ?? null,
    ...(!first.isHalted && work !== undefined && { work }),
    nextFullAtMs: numbers.nextFullAtMs ?? null,
    lastProof: lastProof ? { revision: lastProof.revision, atMs: lastProof.atMs } : null,
    lastVerification: viewTest(numbers.lastVerification),
    nextTestAtMs: numbers.nextTestAtMs ?? null,
    testObstacle: numbers.testObstacle ?? null,
    gaps: [...(numbers.gaps ?? [])],
    lagMs: first.lagMs,
    ...(first.isCatchingUp && { isCatchingUp: true }),
  };
}

function viewSecond(second: SeenSecond): PublishedCopy {
  const { tests } = second;

  return {
    place: second.location,
    state: second.state,
    ...viewProblem(second.problem),
    ...(second.isFed && { isFed: true }),
    copiedRevision: String(second.revision),
    lagMs: second.lagMs,
    lastVerification: viewTest(tests?.lastVerification),
    nextTestAtMs: tests?.nextTestAtMs ?? null,
    testObstacle: tests?.testObstacle ?? null,
  };
}

/** What is spooled without the lock is not called archived, so it permits no compaction. */
function viewSpool({ filled, whyKept, isInSandbox }: SeenSpool, first: SeenFirst): Partial<PublishedArchive> {
  return {
    ...(isInSandbox && { isSpoolInSandbox: true }),
    ...(whyKept !== null && { keptSpool: whyKept }),
    ...(filled !== null && {
      seenRevision: String(filled.seenRevision),
      waitingBytes: filled.waitingBytes,
      spooledBytes: filled.spooledBytes,
      lagMs: Math.max(first.lagMs, filled.ageMs),
    }),
  };
}

/** A takeover overrides the location's state. */
function viewFindings({ takeover, ...found }: Findings): Partial<PublishedArchive & PublishedCopy> {
  return takeover === null ? found : { ...found, state: 'refused', ...viewProblem(takeover) };
}

function viewProblem(problem: Message | null): Pick<PublishedArchive, 'problem' | 'problemParts'> {
  if (problem === null) return { problem };

  return { problem: String(problem), problemParts: messageFields(problem).parts };
}

function viewFull({ name, document, verifiedAtMs, failedTest }: KnownFull): PublishedArchive['lastFull'] {
  return {
    name,
    revision: document.revision ?? document.revisionAtLeast,
    startedAtMs: document.startedAtMs,
    sizeBytes: document.sizeBytes,
    verifiedAtMs,
    ...(failedTest && { failedTest }),
    hasUnknownFormat: document.revision === null,
  };
}

function viewTest(test: RestoreTest | null | undefined): PublishedArchive['lastVerification'] {
  if (test == null) return null;

  const { atMs, revision, proofsCompared, problems } = test;
  return { atMs, revision, proofsCompared, problems: [...problems] };
}
