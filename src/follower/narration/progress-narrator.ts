import { againstWhat } from '../../assessment/evidence.ts';
import { kindOf } from '../../assessment/problems.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { formatAge } from '../../base/duration.ts';
import { command, commandName, optionName, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { FollowerStatus } from '../../protocol/api/follower-status.ts';
import type { FollowerFacts } from '../follower-ports.ts';
import { info, type Line } from './lines.ts';
import { listProblems } from './problem-narrator.ts';
import { Repeats } from './repeats.ts';

/** What the options say, and no status does. */
export interface Setup {
  readonly isEncrypted: boolean;
  readonly copy: { readonly place: string; readonly isEncrypted: boolean } | null;
  readonly hasTestRestores: boolean;
}

/** What has been told since the follower became the writer of its epoch. */
interface Told {
  /** What is older was there before. */
  readonly sinceMs: number;
  readonly epoch: number | null;
  /** A full backup's name, or `null` once it is told that there is none. */
  full?: string | null;
  /** The time of a test restore, or `null` once it is told that there is none. */
  testAtMs?: number | null;
  isProtected?: true;
}

const NEXT_COMMANDS: readonly Line[] = [
  {
    ...info('Leave this running. To check the backups from another terminal:'),
    command: command('backup status'),
  },
  { ...info('To see what you can restore:'), command: command('backup list') },
  info(sentences`To bring back what was deleted, see ${commandName('backup undo', '--help')}.`),
];

/** Tells what a follower does, to somebody who knows etcd and nothing of archives. Each claim rests on its status. */
export class ProgressNarrator {
  readonly #setup: Setup;
  readonly #waits = new Repeats();
  #last: FollowerStatus | null = null;
  #told: Told | null = null;
  #hasIntroduced = false;
  #hasAdvised = false;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** @param problems come after the introduction, and before what is claimed in spite of them */
  tell(status: FollowerStatus, { etcd }: FollowerFacts, problems: readonly Line[]): readonly Line[] {
    const { role, endpoints, archive, epoch, atMs } = status;
    const last = this.#last;
    const urls = endpoints.map(({ url }) => url).join(', ');
    const lines: Line[] = [];

    if (last === null) lines.push(info(`Connecting to etcd at ${urls}, and opening ${archive.place}.`));
    if (!this.#hasIntroduced && role !== 'starting' && etcd !== null) {
      this.#hasIntroduced = true;
      const size = formatBytes(etcd.dbSizeBytes);
      lines.push(info(`Found etcd ${etcd.version} with a database of ${size}. Nothing is written to it.`));
      lines.push(...describePlaces(archive.place, this.#setup));
    }
    lines.push(...problems);

    if (archive.state === 'starting' && archive.problem !== null) {
      const text = this.#waits.admit(`Waiting: ${archive.problem}.`, atMs);
      if (text !== null) lines.push(info(text));
    }

    if (role !== 'writer') this.#told = null;
    else {
      if (this.#told?.epoch !== epoch) this.#told = { epoch, sinceMs: last?.atMs ?? atMs };
      lines.push(...this.#tellWriting(status, this.#told));
    }

    if (role === 'standby' && last?.role !== 'standby')
      lines.push(describeStandby(status), ...this.#advise());
    this.#last = status;
    return lines;
  }

  /** @param facts as they are after the follower has stopped */
  tellStop({ lastWritten }: FollowerFacts): readonly Line[] {
    const role = this.#last?.role;
    if (role === 'standby') return [info('Stopped. This host no longer stands by.')];
    if (role !== 'writer' || lastWritten === null)
      return [info('Stopped. This process was not backing up etcd.')];

    const lines = describeEnd(lastWritten);
    if (this.#hasProblem)
      lines.push({ level: 'error', text: 'A problem that is named above had not ended.' });
    lines.push(
      info('Unless a standby takes over, later writes are not backed up until you run this command again.'),
    );
    return lines;
  }

  #tellWriting(status: FollowerStatus, told: Told): readonly Line[] {
    const { archive, warnings, conditions, healthy } = status;
    const lines = [...tellFull(status, told)];
    if (archive.lastFull === null) return lines;
    lines.push(...this.#tellTest(status, told));

    const doubts = conditions.map(({ code }) => code).filter((code) => kindOf(code).level === 'unproven');
    if (healthy && warnings.length === 0 && doubts.length === 0 && !told.isProtected) {
      told.isProtected = true;
      lines.push(describeProtection(status));
    }

    // The advised status should show a doubt only if waiting would not end it.
    const lacksTest = archive.lastVerification === null || doubts.includes('archive-copy-unproven');
    const isEarly = doubts.includes('archive-unproven') || (lacksTest && this.#setup.hasTestRestores);
    if (!isEarly || warnings.length > 0) lines.push(...this.#advise());
    return lines;
  }

  #tellTest({ archive, atMs }: FollowerStatus, told: Told): readonly Line[] {
    const test = archive.lastVerification;
    const testAtMs = test?.atMs ?? null;
    if (told.testAtMs === testAtMs) return [];
    told.testAtMs = testAtMs;

    if (test === null) {
      if (this.#setup.hasTestRestores) return [info('A test restore follows, in the state directory.')];
      const text = 'Test restores are switched off, so no backup is verified. To take one and verify it:';
      return [{ ...info(text), command: command('backup now') }];
    }
    // A failure is a problem of the status, and is told as such.
    if (test.problems.length > 0) return [];

    const result = `revision ${test.revision} is verified ${againstWhat(test.proofsCompared)}`;
    if (test.atMs >= told.sinceMs) return [info(`A test restore has passed: ${result}.`)];
    return [info(`The last test restore passed ${formatAge(atMs - test.atMs)} ago: ${result}.`)];
  }

  get #hasProblem(): boolean {
    const status = this.#last;
    return status !== null && listProblems(status).some(({ code }) => kindOf(code).level === 'grave');
  }

  #advise(): readonly Line[] {
    if (this.#hasAdvised) return [];
    this.#hasAdvised = true;
    return NEXT_COMMANDS;
  }
}

function describePlaces(place: string, { isEncrypted, copy }: Setup): readonly Line[] {
  const lines = [info(`The backups go to ${place}, ${isEncrypted ? 'encrypted' : 'NOT encrypted'}.`)];
  if (copy !== null)
    lines.push(
      info(`They are copied to ${copy.place}, ${copy.isEncrypted ? 'encrypted' : 'NOT encrypted'}.`),
    );

  const advice = isEncrypted
    ? 'Keep a copy of the key file elsewhere, because they cannot be read without it.'
    : sentences`To encrypt them, start with ${optionName('--archive-key-file')} and a new location.`;
  lines.push(info(sentences`They hold all of etcd’s data, including any Kubernetes Secrets. ${advice}`));
  return lines;
}

function tellFull({ archive, atMs }: FollowerStatus, told: Told): readonly Line[] {
  const { lastFull: full, fullWanted } = archive;
  const isFirst = told.full === null;
  const isUnread = full === null && fullWanted === null;
  if (isUnread || told.full === (full?.name ?? null)) return [];

  const isFound = told.full === undefined;
  told.full = full?.name ?? null;
  if (full === null)
    return [info('Taking the first full backup. Until it is stored, this data cannot be restored.')];

  const facts = `revision ${full.revision}, ${formatBytes(full.sizeBytes)}`;
  if (isFound && full.startedAtMs < told.sinceMs) {
    const age = formatAge(atMs - full.startedAtMs);
    return [info(`Continuing the backups that are there. The last full backup is ${age} old: ${facts}.`)];
  }
  return [info(`${isFirst ? 'The first' : 'A'} full backup is stored: ${facts}.`)];
}

function describeProtection({ conditions }: FollowerStatus): Line {
  const isOnHost = conditions.some(({ code }) => code === 'backups-on-own-disk');
  const scope = isOnHost ? ', but not against the loss of this host' : '';
  return info(
    `etcd is protected${scope}. Each write is backed up, so you can undo a deletion or go back in time.`,
  );
}

function describeStandby({ writer }: FollowerStatus): Line {
  const where = writer?.host ? `on the host ${writer.host}` : 'elsewhere';
  return info(
    `This is a standby: the same command runs ${where}, and writes the backups. If it stops, this one takes over.`,
  );
}

function describeEnd(archive: PublishedArchive): Line[] {
  const { place, lastFull, fullWanted, archivedRevision, seenRevision, spooledBytes } = archive;
  if (lastFull === null) {
    if (fullWanted === null) return [info(`Stopped before ${place} was opened.`)];
    return [
      {
        level: 'warn',
        text: 'Stopped before the first full backup was stored, so this data cannot be restored.',
      },
    ];
  }

  const end = laterOf(BigInt(archivedRevision), BigInt(lastFull.revision));
  const lines = [info(`Stopped. The last revision that was stored in ${place} is ${end}.`)];
  if (fullWanted !== null)
    lines.push({ level: 'warn', text: `Warning: a full backup is still needed: ${fullWanted}` });
  if (BigInt(seenRevision) > end) {
    const kept =
      spooledBytes > 0
        ? ` The state directory keeps ${formatBytes(spooledBytes)} of them for the next start.`
        : '';
    lines.push({
      level: 'warn',
      text: `Warning: the later writes up to revision ${seenRevision} could not be stored there.${kept}`,
    });
  }
  return lines;
}
