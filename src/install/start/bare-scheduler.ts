import { directoriesIn } from '../../protocol/options/directory-options.ts';
import { ADOPTION_ADVICE } from '../setup/adoption-note.ts';
import { findClosedFolder } from '../setup/closed-folder.ts';
import { localUrlOf } from '../setup/command-defaults.ts';
import { switchProblems } from './closing.ts';
import { directScheduler } from './direct-scheduler.ts';
import type { Wanted } from './platform.ts';
import type { Waiter } from './waiting.ts';

/**
 * Says why the first service of this host could not take the place of a scheduler that runs without systemd's unit.
 * Only the operator knows what would start that one again, so `start` does not end it.
 */
export async function takeoverProblems(wanted: Wanted, waiter: Waiter): Promise<readonly string[]> {
  const { adoption, options } = wanted;
  const url = localUrlOf(options);
  const sighting = await waiter.wait(`for ${url}`, directScheduler(wanted, waiter.clock).ask([url]));
  if (sighting.state === 'answers' && sighting.view.cluster !== adoption?.cluster)
    return [
      `A scheduler named ${options.frameworkName} runs at ${url}, and seems to belong to another cluster.`,
      ADOPTION_ADVICE,
    ];
  if (adoption === undefined) return [];

  const problems: string[] = [];
  if (sighting.state === 'answers') {
    problems.push(
      `The adopted scheduler still runs at ${url}. Stop it and its standbys, and disable whatever starts them. The members keep serving.`,
      ...switchProblems(wanted, sighting.view),
    );
  }

  for (const folder of [options.stateDir, ...directoriesIn(options)]) {
    const closed = await waiter.wait(`for ${folder}`, findClosedFolder(folder));
    if (closed === null) continue;
    problems.push(
      `The service’s user cannot enter ${closed}. Once the scheduler is stopped, move ${folder} elsewhere, and name the new path in options.json.`,
    );
  }
  return problems;
}
