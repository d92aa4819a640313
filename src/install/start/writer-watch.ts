import { awaitNoWriter, WATCH_MS_MAX } from '../../archiving/living-writer.ts';
import { type Archive, scanEpochs } from '../../backup/log/archive.ts';
import { withDeadline } from '../../base/deadline.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { OnWait } from '../../framework/adoption/first-start.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { openArchiveToRead } from '../../runtime/archive/archive-place.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { SILENT } from '../check/check-master.ts';
import { SetupError } from '../setup/setup.ts';
import type { Step } from './platform.ts';
import { say } from './programs.ts';
import type { Waiter } from './waiting.ts';

const OPEN_MS_MAX = MINUTE_MS / 2;

export const livingWriterError = (message: string): SetupError =>
  new SetupError('not-serving', `archive-in-use: ${message}`, {
    hint: 'See “If the cluster still lives” in docs/lost-site.md.',
  });

/** A new owner would silence a living scheduler, and the restore's own watch would then see nobody (rules H8 and H9). */
export function watchStep(options: SchedulerOptions, taken: readonly string[], waiter: Waiter): Step {
  const { clock } = waiter;
  const watch = async (): Promise<void> => {
    const writerSeen = new AbortController();
    const archives: Archive[] = [];
    let epoch = 0;
    for (const key of ['archive', 'archiveCopy'] as const) {
      const location = options[key];
      if (location === null) continue;
      const open = async (signal: AbortSignal): Promise<void> => {
        const archive = await openArchiveToRead(placeOf(location, options, key), signal);
        epoch = Math.max(epoch, (await scanEpochs(archive, signal)).sound.at(-1)?.document.epoch ?? 0);
        if (taken.includes(location)) archives.push(archive);
      };
      await withDeadline(clock, OPEN_MS_MAX, writerSeen.signal, open).catch((error: unknown) => {
        if (taken.includes(location)) throw error;
        say(`${location} shows no later epoch: ${describeError(error)}`);
      });
    }
    if (options.takeOverEpoch === epoch) return;
    const report = waiter.createReport();
    const onWait: OnWait = (wait) => {
      if (wait?.code === 'archive-in-use') writerSeen.abort(livingWriterError(String(wait.message)));
      else if (wait !== null) report([String(wait.message)]);
    };
    await withDeadline(clock, WATCH_MS_MAX, writerSeen.signal, (signal) =>
      awaitNoWriter({ archives, epoch, onWait, clock, log: SILENT }, signal),
    );
  };
  return { text: `make sure that no scheduler writes to ${taken.join(' or ')}`, run: watch };
}
