import { ARCHIVER_LIMITS } from '../../backup/archiver/archiver-limits.ts';
import { Spooler } from '../../backup/archiver/spooler.ts';
import { describeError } from '../../base/errors.ts';
import type { Shared } from '../shared.ts';
import { epochNameOf, type SpoolState } from '../spool-state.ts';
import type { Job } from './job.ts';

/** Writes the spool from a member, while no archiver can open the first location (rule F11). */
export class FillJob implements Job {
  readonly pause = { firstMs: 10_000, msMax: 10_000 };
  readonly #shared: Shared;
  readonly #spool: SpoolState;

  constructor(shared: Shared, spool: SpoolState) {
    this.#shared = shared;
    this.#spool = spool;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { access, passes, findsRestores = false, clock, log } = this.#shared;
    const cluster = passes.newest;
    const epoch = cluster && epochNameOf(cluster);
    const storage = await access.openSpool();
    if (cluster === null || epoch === null || storage === null) return;

    const options = {
      epoch,
      revision: cluster.revision,
      needsOverlap: findsRestores,
      members: () => Promise.resolve(passes.members),
      connect: access.connect,
      createSnapshotFile: access.createSnapshotFile,
      storage,
      limits: { ...ARCHIVER_LIMITS, ...access.limits },
      clock,
      logger: log,
    };
    const spooler = await Spooler.open(options, signal);
    log.info('new revisions are spooled until the archive can be opened');

    this.#spool.spooler = spooler;
    try {
      await spooler.run(signal);
    } finally {
      this.#spool.spooler = null;
    }
  }

  onFailure(error: unknown): 'failing' {
    this.#shared.log.warn('the spool is unavailable', { problem: describeError(error) });
    return 'failing';
  }
}
