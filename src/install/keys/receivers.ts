import { existsSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import { readJson } from '../../runtime/scheduler/config-file.ts';
import { jsonText, SetupError } from '../setup/setup.ts';
import { say } from '../start/programs.ts';
import { writeStep } from '../start/steps.ts';

/** The SSH address of every agent that has ever got keys from this directory. */
const RECEIVERS_FILE = 'key-receivers.json';

export async function readReceivers(directory: string): Promise<readonly string[]> {
  const file = path.join(directory, RECEIVERS_FILE);
  if (!existsSync(file)) return [];

  const { data } = z.array(z.string()).safeParse(await readJson(file));
  if (data !== undefined) return data;
  throw new SetupError('directory-incomplete', `${file} is damaged`, {
    hint: 'Remove it, and repeat your command.',
  });
}

/** Only warns if it cannot, because a delivery from a read-only copy of the directory must go on. */
export async function noteReceiver(directory: string, agent: string): Promise<void> {
  try {
    const known = await readReceivers(directory);
    if (!known.includes(agent))
      await writeStep(path.join(directory, RECEIVERS_FILE), jsonText([...known, agent])).run();
  } catch (error) {
    say(`warning: ${agent} was not noted for remove-keys: ${describeError(error)}`);
  }
}
