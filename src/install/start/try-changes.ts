import { isKeyError } from '../../backup/errors.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { isAccessDenied } from '../../mesos/errors.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { openArchiveToRead } from '../../runtime/archive/archive-place.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { readMesos } from '../check/check-master.ts';
import { hasChangedFile } from './differences.ts';
import { LOCATION_KEYS, wrongKeyProblem } from './plan.ts';
import type { Service, Wanted } from './platform.ts';
import { when } from './steps.ts';
import type { Waiter } from './waiting.ts';

/* A scheduler with a wrong master or archive key keeps running, so nothing would be taken back. Its host can try both first. */

const TRY_MS_MAX = 15_000;

/** Returns why the new values would not work where the former ones may have. */
export async function tryChanges(
  former: SchedulerOptions,
  { options, files }: Wanted,
  { changes, outdated }: Service,
  waiter: Waiter,
): Promise<readonly string[]> {
  const problems = [...(await tryMaster(former, options, waiter))];
  for (const { key, keyFile } of LOCATION_KEYS) {
    const location = options[key];
    const hasNewKey =
      hasChangedFile(outdated, files[keyFile]) || changes.some(({ option }) => option === keyFile);
    if (location === null || !hasNewKey) continue;
    // A location that is away must not keep the scheduler down (rule H5).
    const error = await failureOf(
      `for ${location}`,
      (signal) => openArchiveToRead(placeOf(location, options, key), signal),
      waiter,
    );
    if (isKeyError(error)) problems.push(wrongKeyProblem(keyFile, location));
  }
  return problems;
}

/** This machine may lie outside the cluster's network, so a master's silence counts only if the former one answers. */
export async function tryMasterFromAfar(
  former: SchedulerOptions,
  options: SchedulerOptions,
  waiter: Waiter,
): Promise<readonly string[]> {
  const problems = await tryMaster(former, options, waiter);
  if (problems.length === 0) return [];

  const withFormer = { ...options, masterUrls: former.masterUrls };
  const formerProblems = await tryMaster(options, withFormer, waiter);
  return formerProblems.length === 0 ? problems : [];
}

async function tryMaster(
  former: SchedulerOptions,
  options: SchedulerOptions,
  waiter: Waiter,
): Promise<readonly string[]> {
  const masters = options.masterUrls.join();
  // A restore may begin before its site is up.
  if (masters === former.masterUrls.join() || options.bootstrap !== 'auto') return [];
  const error = await failureOf(
    `for the Mesos master at ${masters}`,
    (signal) => readMesos(options, waiter.clock, signal),
    waiter,
  );
  return when(
    error !== null && !isAccessDenied(error),
    `the new master does not answer: ${describeError(error)}`,
  );
}

async function failureOf(
  what: string,
  work: (signal: AbortSignal) => Promise<unknown>,
  waiter: Waiter,
): Promise<unknown> {
  const tried = withDeadline(waiter.clock, TRY_MS_MAX, new AbortController().signal, work);
  return await waiter.wait(what, tried).then(
    () => null,
    (error: unknown) => error,
  );
}
