import path from 'node:path';
import { parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { ADMIN_TOKEN_FILE } from '../../protocol/options/directory-options.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { fingerprintOf } from '../../protocol/signature.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { digestOf, FILES_LOOK_MS } from '../../runtime/scheduler/named-files.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { ownFileKeysOf, readSetup, type Setup } from '../setup/setup.ts';
import { schedulerOriginProblems } from './move-from-check.ts';
import type { Observation } from './plan.ts';
import type { Platform, Sighting, Wanted } from './platform.ts';
import { createWaitReport, whileWaiting } from './waiting.ts';

/** A scheduler that is just starting gets this long to say what it has. */
const ANSWER_MS_MAX = 20_000;

export async function observe(setup: Setup, platform: Platform): Promise<Observation> {
  const wanted = await wantedBy(setup);
  const service = await whileWaiting('for the comparison with what is installed', platform.inspect(wanted));
  const sighting: Sighting = service.installed === null ? { state: 'stopped' } : await patientLook(platform);
  const needsProof = service.installed?.fingerprint === null && sighting.state === 'answers';
  return {
    wanted,
    service,
    sighting,
    acceptsToken: needsProof
      ? await whileWaiting('for the scheduler to confirm a token', acceptsAnyToken(setup, platform))
      : null,
    originProblems: await schedulerOriginProblems(wanted.options, service, sighting),
    storedMasters: (await readSetup(setup.directory)).options.masterUrls,
  };
}

async function wantedBy(setup: Setup): Promise<Wanted> {
  const { directory, files } = setup;
  const keyFile = files['orderKeyFile'];
  if (keyFile === undefined) return { ...setup, fingerprint: null, digests: {} };
  const orderKey = await openOrderKey(path.join(directory, keyFile), { mayCreate: false });
  const digests = ownFileKeysOf(setup).map(async (key) => {
    const option = optionSpec(key).name;
    const name = files[key] ?? '';
    return [option, { name, digest: await digestOf(option, path.join(directory, name), orderKey) }] as const;
  });
  return {
    ...setup,
    fingerprint: fingerprintOf(orderKey),
    digests: Object.fromEntries(await Promise.all(digests)),
  };
}

async function patientLook(platform: Platform): Promise<Sighting> {
  const clock = createSystemClock();
  const report = createWaitReport();
  const endMs = clock.monotonicMs() + ANSWER_MS_MAX;
  for (;;) {
    // The scheduler needs this long to notice a file that was replaced just before this command.
    await clock.sleep(2 * FILES_LOOK_MS);
    const sighting = await whileWaiting('for the installed scheduler’s answer', platform.look());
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
