import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import path from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { isFileOption, isKeyOption, isProgramOption } from '../../protocol/options/option-groups.ts';
import { fileChunks, fingerprint } from '../../runtime/machine/file-hash.ts';
import { notAFile, readSmallFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { decodeText } from '../../text/decoded-text.ts';
import { SetupError } from '../setup/setup.ts';
import type { Settings, Step } from './platform.ts';
import { commandStep, removeStep, when, writeStep } from './steps.ts';
import type { Account } from './systemd-account.ts';
import { readSystemFile } from './systemd-drop-ins.ts';

/* A service's folder in /etc. It stays root's, so that the service cannot plant a link where root writes. */

export const RECEIPT_FILE = '.start.json';

/** What `start` cannot tell from the installed options. */
const receiptSchema = z.object({
  /** The copies that it has made, each with its option. */
  copies: z.record(z.string(), z.string()),
  /** The backup locations that it has given to the service. */
  locations: z.array(z.string()).readonly(),
  /** Of the files that the service reads where they lie. */
  hashes: z.record(z.string(), z.string()),
});
export type Receipt = z.infer<typeof receiptSchema>;

/** Returns `null` before the first start, and after one of release 0.6. */
export async function readReceipt(home: string): Promise<Receipt | null> {
  const file = path.join(home, RECEIPT_FILE);
  const text = await unlessAbsent(readSystemFile(file));
  const receipt = text === null ? null : receiptSchema.safeParse(jsonOf(text)).data;
  if (receipt !== undefined) return receipt;
  throw new SetupError('step-failed', `${file} is damaged`, { hint: 'Delete it, and repeat your command.' });
}

const hashOf = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex');

/** Divides the files that the values name. `copies` has the option of each file, and `outside` the file of each option. */
export function filesIn(values: Settings): { readonly copies: Settings; readonly outside: Settings } {
  const copies: Record<string, string> = {};
  const outside: Record<string, string> = {};
  for (const [option, value] of Object.entries(values)) {
    const isOutside = path.isAbsolute(value) || (isProgramOption(option) && !value.includes('/'));
    // Once it is restored, a snapshot outside the directory may be gone.
    const isFile =
      isFileOption(option) || (option === 'initial-snapshot' && !isOutside && !value.includes('://'));
    if (!isFile || value.trimStart().startsWith('{')) continue;
    if (isOutside) outside[option] = value;
    else copies[path.normalize(value)] = option;
  }
  return { copies, outside };
}

export interface Copy {
  readonly name: string;
  readonly option: string;
  /** A file that may be large is never held in memory. */
  readonly content: Uint8Array | { readonly copyOf: string };
  readonly hash: string;
  /** See {@link hashText}. */
  readonly textHash: string;
}

const mayBeLarge = (option: string): boolean =>
  isProgramOption(option) || option === 'artifact-file' || option === 'initial-snapshot';

export async function readCopy(source: string, name: string, option: string): Promise<Copy> {
  const file = path.join(source, name);
  if (!existsSync(file)) throw new SetupError('directory-incomplete', `${source} lacks ${name}`);
  if (!mayBeLarge(option)) return createCopy(name, option, await readSmallFile(file));

  const hash = await hashLargeFile(file);
  return { name, option, content: { copyOf: file }, hash, textHash: hash };
}

export function createCopy(name: string, option: string, content: Uint8Array): Copy {
  return { name, option, content, hash: hashOf(content), textHash: hashText(content) };
}

async function hashLargeFile(file: string): Promise<string> {
  if (!(await stat(file)).isFile()) throw notAFile(file);
  return (await fingerprint(fileChunks(file))).sha256;
}

export interface InspectedCopy {
  readonly name: string;
  /** Whether the steps replace another content. */
  readonly hasChanged: boolean;
  readonly steps: readonly Step[];
}

export async function inspectCopy(
  home: string,
  { name, option, content, hash, textHash }: Copy,
  { user, uid }: Account,
): Promise<InspectedCopy> {
  const file = path.join(home, name);
  const mode = isProgramOption(option) ? 0o700 : 0o600;
  const write = writeStep(file, content, mode, user);
  const found = await unlessAbsent(stat(file));
  if (found === null) {
    const folder = when(name.includes('/'), commandStep('install', '-d', '-m', '711', path.dirname(file)));
    return { name, hasChanged: false, steps: [...folder, write] };
  }

  const old = await readCopy(home, name, option);
  if (old.hash !== hash) {
    if (old.textHash === textHash) return { name, hasChanged: false, steps: [write] };

    const keepKey = when(
      isKeyOption(option),
      writeStep(`${file}.replaced-${old.hash.slice(0, 8)}`, old.content),
    );
    return { name, hasChanged: true, steps: [...keepKey, write] };
  }
  return { name, hasChanged: false, steps: when(found.uid !== uid || (found.mode & 0o777) !== mode, write) };
}

/** A text has the same hash with any line endings and in any encoding, because the service reads these alike. */
function hashText(content: Uint8Array): string {
  try {
    return hashOf(Buffer.from(decodeText(content, '')));
  } catch {
    return hashOf(content);
  }
}

/** Returns the paths of all files in the folder. */
export async function filesBelow(home: string): Promise<readonly string[]> {
  const entries = await unlessAbsent(readdir(home, { recursive: true, withFileTypes: true }));
  return (entries ?? [])
    .filter((entry) => entry.isFile() && entry.name !== RECEIPT_FILE)
    .map((entry) => path.join(entry.parentPath, entry.name))
    .toSorted();
}

/** Removes only copies of ours that hold no key. */
export async function inspectLeftovers(
  home: string,
  used: readonly string[],
  copies: Settings,
): Promise<{ readonly tidy: readonly Step[]; readonly notes: readonly string[] }> {
  const unused = (await filesBelow(home)).filter(
    (file) => !used.some((name) => path.resolve(home, name) === file),
  );
  const { removed = [], kept = [] } = Object.groupBy(unused, (file) => {
    const option = copies[path.relative(home, file)];
    return option === undefined || isKeyOption(option) ? 'kept' : 'removed';
  });
  return {
    tidy: removed.map(removeStep),
    notes: kept.map(
      (file) => `No option names ${file}. It stays, because it may hold a key that you still need.`,
    ),
  };
}
