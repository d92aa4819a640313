import path from 'node:path';
import { parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { ADMIN_TOKEN_FILE } from '../../protocol/options/directory-options.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { fingerprintOf, parseOrderKey } from '../../protocol/signature.ts';
import { lookForArchive } from '../../runtime/archive/archive-presence.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { digestOf, digestText, FILES_LOOK_MS } from '../../runtime/scheduler/named-files.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { readAdoptionNote } from '../setup/adoption-note.ts';
import { ownFileKeysOf, readSetup, type Setup } from '../setup/setup.ts';
import { schedulerOriginProblems } from './move-from-check.ts';
import { newFileSteps } from './new-key.ts';
import { beginsAfterUninstall } from './old-backups.ts';
import { LOCATION_KEYS, type Observation } from './plan.ts';
import type { Platform, Settings, Sighting, Wanted } from './platform.ts';
import { findUsedLocations } from './used-locations.ts';
import type { Waiter } from './waiting.ts';

/** A scheduler that is just starting gets this long to say what it has. */
const ANSWER_MS_MAX = 20_000;

/** Writes nothing. */
export async function observe(wanted: Wanted, platform: Platform, waiter: Waiter): Promise<Observation> {
  const service = await waiter.wait('for the comparison with what is installed', platform.inspect(wanted));
  const sighting: Sighting =
    service.installed === null ? { state: 'stopped' } : await waitForAnswer(platform, waiter);
  const needsProof = service.installed?.fingerprint === null && sighting.state === 'answers';
  return {
    wanted,
    service: { ...service, prepare: [...newFileSteps(wanted), ...service.prepare] },
    sighting,
    acceptsToken: needsProof
      ? await waiter.wait('for the scheduler to confirm a token', acceptsAnyToken(wanted, platform))
      : null,
    originProblems: await schedulerOriginProblems(wanted.options, service, sighting, waiter),
    usedLocations: await findUsedLocations(wanted.options, service, sighting, waiter),
    storedMasters: (await readSetup(wanted.directory)).options.masterUrls,
    oldBackups: beginsAfterUninstall(wanted, sighting) ? await findBackups(wanted, waiter) : [],
  };
}

async function findBackups({ options }: Wanted, waiter: Waiter): Promise<readonly string[]> {
  const found: string[] = [];
  for (const { key } of LOCATION_KEYS) {
    const location = options[key];
    if (location === null) continue;

    const look = lookForArchive(placeOf(location, options, key), waiter.clock);
    if ((await waiter.wait(`for ${location}`, look)) === 'present') found.push(location);
  }
  return found;
}

export async function wantedBy(setup: Setup, newFiles: Settings = {}): Promise<Wanted> {
  const { directory, files } = setup;
  const keyFile = files['orderKeyFile'];
  if (keyFile === undefined) return { ...setup, newFiles, fingerprint: null, digests: {} };

  const newKey = newFiles[keyFile];
  const orderKey =
    newKey === undefined
      ? await openOrderKey(path.join(directory, keyFile), { mayCreate: false })
      : parseOrderKey(newKey);

  const digests: Record<string, Wanted['digests'][string]> = {};
  for (const key of ownFileKeysOf(setup)) {
    const option = optionSpec(key).name;
    const name = files[key] ?? '';
    const text = newFiles[name];
    const digest =
      text === undefined
        ? await digestOf(option, path.join(directory, name), orderKey)
        : digestText(text, orderKey);
    digests[option] = { name, digest };
  }
  return {
    ...setup,
    newFiles,
    fingerprint: fingerprintOf(orderKey),
    digests,
    adoption: await readAdoptionNote(directory),
  };
}

async function waitForAnswer(platform: Platform, waiter: Waiter): Promise<Sighting> {
  const { clock } = waiter;
  const report = waiter.createReport();
  const endMs = clock.monotonicMs() + ANSWER_MS_MAX;
  for (;;) {
    // The scheduler needs this long to notice a file that was replaced just before this command.
    await clock.sleep(2 * FILES_LOOK_MS);
    const sighting = await waiter.wait('for the installed scheduler’s answer', platform.look());
    if (sighting.state !== 'silent' || clock.monotonicMs() >= endMs) return sighting;
    report([`the installed scheduler does not answer: ${sighting.why}`]);
  }
}

async function acceptsAnyToken({ directory, files }: Setup, platform: Platform): Promise<boolean | null> {
  const read = (name: string): Promise<string> => readTextFile(path.join(directory, name));
  const roles = files['apiRolesFile'] === undefined ? '' : await read(files['apiRolesFile']);
  const others = parseRolesFile(roles).tokens.map(({ secret }) => secret);
  for (const token of new Set([(await read(ADMIN_TOKEN_FILE)).trim(), ...others])) {
    const answer = await platform.accepts(token);
    if (answer !== false) return answer;
  }
  return false;
}
