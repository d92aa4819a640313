import { createHash } from 'node:crypto';
import path from 'node:path';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { stateHome } from '../machine/state-home.ts';
import type { SourceOptions } from './proxy-sources.ts';

/* The paths in a proxy's data directory. */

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

function stemOf({ dataDir, frameworkName }: ProxyFileOptions): string {
  const name = flattenFrameworkName(frameworkName ?? 'etcd').slice(0, 100);
  return path.join(path.resolve(dataDir ?? stateHome()), name);
}

function shortHashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12);
}
