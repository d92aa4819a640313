import { createHmac } from 'node:crypto';
import { stat } from 'node:fs/promises';
import path from 'node:path';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { NamedFiles } from '../../protocol/api/named-files.ts';
import { orderKeyFileIn } from '../../protocol/options/option-defaults.ts';
import { FILE_KEYS, isProgramOption } from '../../protocol/options/option-groups.ts';
import { optionSpec, type SchedulerOptions } from '../../protocol/options/options.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { findExecutable } from '../machine/executables.ts';
import { fileChunks, fingerprint } from '../machine/file-hash.ts';
import { readTextFile } from '../machine/text-file.ts';
import { openOrderKey } from '../state/order-key-file.ts';

/* A scheduler shows which files it has, so that `start` can prove that they are those of the directory (rule H9). */

export const FILES_LOOK_MS = 1_000;
const FIRST_LOOK_MS_MAX = 10_000;

export async function digestOf(option: string, file: string, key: OrderKey): Promise<string> {
  const isText = !isProgramOption(option) && option !== 'artifact-file';
  return digestText(isText ? await readTextFile(file) : (await fingerprint(fileChunks(file))).sha256, key);
}

/** A text has the same digest however it was saved. */
export function digestText(text: string, { privateKey }: OrderKey): string {
  const content = text.replaceAll('\r\n', '\n').replace(/\n+$/, '');
  const secret = privateKey.export({ type: 'pkcs8', format: 'der' });
  return createHmac('sha256', secret).update(`named file\n${content}`).digest('hex').slice(0, 32);
}

export interface FileWatch {
  readonly files: () => NamedFiles;
  run(signal: AbortSignal): Promise<void>;
}

/**
 * Call this before the files are used, so that one that is replaced meanwhile counts as changed. Returns `null` unless
 * the order key is in a file of the operator's. Never rejects: whoever uses a file reports what is wrong with it.
 */
export async function watchNamedFiles(options: SchedulerOptions, clock: Clock): Promise<FileWatch | null> {
  const key = await givenOrderKey(options).catch(() => null);
  if (key === null) return null;
  const files: NamedFiles = {};
  const looks = await Promise.all(
    namedIn(options).map(async ({ option, given }) => {
      const read = digestReader(option, given, key);
      const never = new AbortController().signal;
      const atStart = await withDeadline(clock, FIRST_LOOK_MS_MAX, never, read).catch(() => null);
      const entry = { name: path.basename(given), atStart, now: atStart };
      files[option] = entry;
      return async (): Promise<void> => {
        entry.now = await read().catch(() => null);
      };
    }),
  );
  return {
    files: () => files,
    async run(signal) {
      while (!signal.aborted) {
        for (const look of looks) await look();
        await clock.sleep(FILES_LOOK_MS, signal);
      }
    },
  };
}

async function givenOrderKey({ orderKeyFile, stateDir }: SchedulerOptions): Promise<OrderKey | null> {
  if (orderKeyFile === null || orderKeyFile === orderKeyFileIn(stateDir)) return null;
  return (await stat(orderKeyFile)).isFile() ? await openOrderKey(orderKeyFile, { mayCreate: false }) : null;
}

function namedIn(options: SchedulerOptions): readonly { readonly option: string; readonly given: string }[] {
  const used = {
    ...options,
    etcdBinary: options.etcdBinary ?? 'etcd',
    // The DC/OS package passes this file in AWS' own variable.
    archiveS3CredentialsFile: options.archiveS3CredentialsFile ?? process.env['AWS_SHARED_CREDENTIALS_FILE'],
  };
  return FILE_KEYS.flatMap((key) => {
    const { name: option, kind } = optionSpec(key);
    const given = used[key];
    return typeof given === 'string' && kind.isSecret?.(given) !== true ? [{ option, given }] : [];
  });
}

/** Reads a file again only after it has changed, and never a pipe, which can be read only once. */
function digestReader(option: string, given: string, key: OrderKey): () => Promise<string | null> {
  let known: { readonly version: string; readonly digest: string } | null = null;
  return async () => {
    const file = isProgramOption(option) ? await findExecutable(given) : given;
    if (file === null) return null;
    const found = await stat(file, { bigint: true });
    if (!found.isFile()) return null;
    const version = `${found.ino} ${found.size} ${found.ctimeNs}`;
    if (known?.version !== version) known = { version, digest: await digestOf(option, file, key) };
    return known.digest;
  };
}
