import { lineOf } from '../../base/shell-quote.ts';
import { directoriesIn } from '../../protocol/options/directory-options.ts';
import { STATE_FOLDERS } from '../../protocol/options/option-defaults.ts';
import { ADOPTION_ADVICE } from '../setup/adoption-note.ts';
import { findClosedFolder } from '../setup/closed-folder.ts';
import { localUrlOf } from '../setup/command-defaults.ts';
import { switchProblems } from './closing.ts';
import { directScheduler } from './direct-scheduler.ts';
import type { Service, Step, Wanted } from './platform.ts';
import { commandStep } from './steps.ts';
import type { Waiter } from './waiting.ts';

/**
 * Finds what the first service of this host needs to take the place of a scheduler that runs without our unit. Only the
 * operator knows what would start that one again, so `start` does not end it.
 */
export async function inspectTakeover(
  wanted: Wanted,
  waiter: Waiter,
): Promise<Pick<Service, 'problems' | 'prepare'>> {
  const { adoption, options } = wanted;
  const url = localUrlOf(options);
  const sighting = await waiter.wait(`for ${url}`, directScheduler(wanted, waiter.clock).ask([url]));
  const problems: string[] = [];
  const prepare: Step[] = [];

  if (sighting.state === 'answers' && sighting.view.cluster !== adoption?.cluster) {
    problems.push(
      `A scheduler named ${options.frameworkName} runs at ${url}, and seems to belong to another cluster.`,
      ADOPTION_ADVICE,
    );
  } else if (sighting.state === 'answers') {
    problems.push(
      `The adopted scheduler still runs at ${url}. Stop it and its standbys, and disable whatever starts them. The members keep serving.`,
      ...switchProblems(wanted, sighting.view),
    );
  }
  if (adoption === undefined) return { problems, prepare };

  for (const folder of [options.stateDir, ...directoriesIn(options)]) {
    const closed = await waiter.wait(`for ${folder}`, findClosedFolder(folder));
    if (closed === null) continue;

    const open = ['chmod', 'o+x', closed];
    // A bare scheduler creates this folder for itself alone. Each cluster's state in it stays private.
    if (closed === STATE_FOLDERS) prepare.push(commandStep(...open));
    else
      problems.push(
        `The service’s user cannot enter ${closed}. Run ${lineOf(open)}, or move ${folder} once the scheduler is stopped, and name the new path in options.json.`,
      );
  }
  return { problems, prepare };
}
