import path from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { SetupError } from './setup.ts';

export const ADOPTION_FILE = 'adopted.json';

const noteSchema = z.object({
  /** A bare scheduler shows no order key, so `start` knows it by its cluster's ID. */
  cluster: z.string(),
  /** The order key's fingerprint, if anyone could read that key. */
  readableKey: z.string().nullable(),
  /** The IDs of the CAs whose keys anyone could read. */
  readableCas: z.array(z.string()),
  /** The user of a process on this host, from whom the service takes the state and the backups. */
  uid: z.int().nullable(),
});

/** What `init --adopt` has found out about the service, and no option says. */
export type AdoptionNote = z.infer<typeof noteSchema>;

/** Returns `undefined` if the directory has adopted nothing. */
export async function readAdoptionNote(directory: string): Promise<AdoptionNote | undefined> {
  const file = path.join(directory, ADOPTION_FILE);
  const text = await unlessAbsent(readTextFile(file));
  if (text === null) return undefined;

  const { data } = noteSchema.safeParse(jsonOf(text));
  if (data !== undefined) return data;
  throw new SetupError('directory-incomplete', `${file} is damaged`, {
    hint: 'Take it from another copy of the directory. If start has succeeded once, you can delete it.',
  });
}

/** For every refusal that a service without a directory may have caused. */
export const ADOPTION_ADVICE =
  'If it is yours and was installed without a directory, write one with init --adopt. See docs/security.md#close-a-bare-cluster';
