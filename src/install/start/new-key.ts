import { existsSync } from 'node:fs';
import path from 'node:path';
import { createOrderKey } from '../../protocol/signature.ts';
import { type Setup, SetupError } from '../setup/setup.ts';
import type { Settings, Step, Wanted } from './platform.ts';
import { writeStep } from './steps.ts';

/* `--restore-with-new-ca` replaces a lost order key. The new key stays in memory until a plan is carried out. */

/** Returns the new key by its file's name, or nothing if none is needed. */
export function generateLostKey({ directory, options, files }: Setup): Settings {
  const name = files['orderKeyFile'];
  if (options.restoreWithNewCa !== 'true' || name === undefined) return {};
  return existsSync(path.join(directory, name)) ? {} : { [name]: createOrderKey().pem };
}

export function newFileSteps({ directory, newFiles }: Wanted): readonly Step[] {
  return Object.entries(newFiles).map(([name, text]) => createStep(path.join(directory, name), text));
}

function createStep(file: string, text: string): Step {
  const write = writeStep(file, text);
  const create = async (): Promise<void> => {
    // The operator may have found the lost key since the observation.
    if (existsSync(file))
      throw new SetupError('step-failed', `${file} exists now, and was not replaced`, {
        hint: 'Repeat your command.',
      });
    await write.run();
  };
  return { text: write.text, run: create, editsDirectory: true };
}
