import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { MissingRequirement, type Note } from './harness.ts';
import { PROGRAM } from './scheduler-process.ts';

/** A build of etcd-mesos that is measured. */
export interface Build {
  readonly name: 'this build' | 'other build';
  readonly entry: string;
  /** Where its CPU profiles are kept, or `null` to take none. */
  readonly profiles: string | null;
}

/** Returns the build of this checkout, followed by that of the checkout `against`. */
export function findBuilds(
  { against, profiles }: { readonly against?: string; readonly profiles?: string },
  note: Note,
): readonly Build[] {
  const buildAt = (name: Build['name'], entry: string): Build => {
    if (!existsSync(entry)) throw new MissingRequirement(`${entry} does not exist; npm run build makes it`);
    note(`${name}: ${execFileSync(process.execPath, [entry, '--version'], { encoding: 'utf8' }).trim()}`);
    return { name, entry, profiles: profiles === undefined ? null : resolve(profiles) };
  };
  const own = buildAt('this build', PROGRAM);
  if (against === undefined) return [own];
  return [own, buildAt('other build', join(resolve(against), 'dist/etcd-mesos.js'))];
}

/** Reverses the order in every second repeat, so that a machine whose speed drifts favours nobody. */
export function inTurn<T>(all: readonly T[], repeat: number): readonly T[] {
  return repeat % 2 === 0 ? all : all.toReversed();
}
