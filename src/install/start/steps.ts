import { chmod, chown, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { lineOf } from '../../base/shell-quote.ts';
import { DRAFT_SUFFIX, syncDirectory, writeSynced } from '../../member/durable-file.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import { fileChunks } from '../../runtime/machine/file-hash.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { withJsonValue } from '../../text/json-text.ts';
import type { Settings, Step } from './platform.ts';
import { run, say } from './programs.ts';
import type { Waiter } from './waiting.ts';

export async function apply(steps: readonly Step[], waiter: Waiter): Promise<void> {
  for (const step of steps) {
    if (step.editsDirectory === true || wantsDetails()) say(`+ ${step.text}`);
    await waiter.wait(`for this step: ${step.text}`, step.run());
  }
}

/** Returns the entries if the condition holds, and otherwise none. */
export const when = <T>(holds: boolean, ...entries: readonly T[]): readonly T[] => (holds ? entries : []);

export function commandStep(...words: readonly string[]): Step {
  return { text: lineOf(words), run: async () => void (await run(words)) };
}

export function removeStep(file: string): Step {
  return { text: `remove ${file}`, run: () => rm(file, { force: true }) };
}

/**
 * The file appears with its mode and owner, because a running service may read it at any moment.
 * @param user default: the owner of its folder, also under sudo
 */
export function writeStep(
  file: string,
  content: Uint8Array | string | { readonly copyOf: string },
  mode = 0o600,
  user?: string,
): Step {
  const write = async (): Promise<void> => {
    const draft = `${file}.etcd-mesos${DRAFT_SUFFIX}`;
    const folder = await stat(path.dirname(file));
    await rm(draft, { force: true });
    const isCopy = typeof content === 'object' && 'copyOf' in content;
    await writeSynced(draft, 'wx', isCopy ? fileChunks(content.copyOf) : content).catch(
      async (error: unknown) => {
        // A snapshot's draft must not keep the disk full.
        await rm(draft, { force: true });
        throw error;
      },
    );
    await chmod(draft, mode);
    if (user !== undefined) await run(['chown', `${user}:`, draft]);
    else if (process.getuid?.() === 0) await chown(draft, folder.uid, folder.gid);
    await rename(draft, file);
    await syncDirectory(path.dirname(file));
  };
  return { text: `write ${file}`, run: write };
}

/** Sets values in a JSON file of the operator's, and keeps the comments. */
export async function editSteps(file: string, values: Settings): Promise<readonly Step[]> {
  const before = await readTextFile(file);
  const after = Object.entries(values).reduce(
    (text, [key, value]) => withJsonValue(text, key, value),
    before,
  );
  const text = `set ${Object.keys(values).join(' and ')} in ${file}`;
  return when(after !== before, { ...writeStep(file, after), text, editsDirectory: true });
}
