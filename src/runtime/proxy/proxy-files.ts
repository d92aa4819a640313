import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { replaceFile } from '../../member/durable-file.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { stateHome } from '../machine/state-home.ts';
import type { SourceOptions } from './proxy-sources.ts';

/* The files in a proxy's data directory. */

export interface ProxyFileOptions extends SourceOptions {
  /** If `null`, the user's state directory is used. */
  readonly dataDir: string | null;
}

/** The file name includes a hash of the discovery options, so proxies of different clusters can share a directory. */
export function savedViewPathOf(options: ProxyFileOptions): string {
  const { frameworkName, masterUrls, schedulers, discoverySrv } = options;
  const hash = shortHashOf([frameworkName, masterUrls.toSorted(), schedulers.toSorted(), discoverySrv]);
  return `${stemOf(options)}-${hash}.view`;
}

/** Proxies with different tokens must not borrow each other's identity. */
export function certificatePathOf(options: ProxyFileOptions, tokenFile: string | null): string {
  return savedViewPathOf(options).replace(/view$/, `${shortHashOf(tokenFile)}.certificate`);
}

/** It has no hash, because clients must keep their address when the masters change. */
export function socketPathOf(options: ProxyFileOptions): string {
  return `${stemOf(options)}.sock`;
}

/** Like the socket, it has no hash. */
export function statusNotePathOf(options: ProxyFileOptions): string {
  return `${stemOf(options)}.status-port`;
}

/** The views, and the empty files that note choices, of the proxies that have run for this framework. Never rejects. */
export async function earlierFilesOf(options: ProxyFileOptions): Promise<readonly string[]> {
  const stem = stemOf(options);
  const names = await readdir(path.dirname(stem)).catch(() => []);
  return names
    .map((name) => path.join(path.dirname(stem), name))
    .filter((file) => file.startsWith(stem) && EARLIER_FILE.test(file.slice(stem.length)));
}

const EARLIER_FILE = /^(-[0-9a-f]{12}\.(view|typed|socket|loopback)|\.status-port)$/;

/** Writes an empty file, which cannot be damaged. */
export async function writeNote(file: string): Promise<void> {
  if (existsSync(file)) return;

  await makeDirectory(path.dirname(file));
  await replaceFile(file, '');
}

function stemOf({ dataDir, frameworkName }: ProxyFileOptions): string {
  const name = flattenFrameworkName(frameworkName ?? 'etcd').slice(0, 100);
  return path.join(path.resolve(dataDir ?? stateHome()), name);
}

function shortHashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12);
}
