import { existsSync } from 'node:fs';
import path from 'node:path';
import { objectToPath } from '../../protocol/options/mistaken-paths.ts';
import { describeRepetition } from '../../protocol/options/option-kinds.ts';
import { savedViewPathOf } from '../../runtime/proxy/proxy-files.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import type { LastLists } from './proxy-flags.ts';

/* A proxy that has run under release 0.8 goes on as it did, and warns of what a new one would read differently. */

/**
 * The parser has refused such a directory unless it exists.
 * @param configDirectory the paths in its file have been made absolute
 */
export function findMistakenDataDir(dataDir: string | null, configDirectory?: string): readonly string[] {
  if (dataDir === null) return [];

  const isAnchored = configDirectory !== undefined && path.isAbsolute(dataDir);
  const objection = objectToPath(isAnchored ? path.relative(configDirectory, dataDir) : dataDir);
  return objection === null ? [] : [`--data-dir ${dataDir}: ${objection.problem}. ${objection.hint}`];
}

/** An earlier value of a repeated flag was ignored, so it may lead to another cluster while the proxy's own is down. */
export function keepLastLists(
  given: ProxyRoleOptions,
  lastLists: LastLists,
): { readonly options: ProxyRoleOptions; readonly warnings: readonly string[] } {
  const options = { ...given, ...lastLists };
  const hasRunSo = existsSync(savedViewPathOf(options)) && !existsSync(savedViewPathOf(given));
  if (!hasRunSo) return { options: given, warnings: [] };

  const flag = options.schedulers.length < given.schedulers.length ? '--scheduler' : '--master';
  const warning = `${describeRepetition(flag)}, as it did before. To use all addresses, separate them with commas`;
  return { options, warnings: [warning] };
}
