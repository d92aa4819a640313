import { expect, onTestFinished, test } from 'vitest';
import { DAY_MS, YEAR_MS } from '../../../src/base/duration.ts';
import type { RecoveryReport } from '../../../src/protocol/record/recovery.ts';
import { createChance } from '../prng.ts';
import { formCluster, HEALTHY_WITHIN_MS } from '../settling.ts';
import { createWorld, type World, type WorldOptions } from '../world.ts';
import { type Scene, sceneOf, separate } from './disaster.ts';
import { awaitCopied, loseSite, placesOf, restoreSite } from './place-disasters.ts';

/* What a scheduler without a record tells the operator about the backups. */

const TLS = { hasTls: true, spec: { tls: { isRequired: true, lifetimeMs: YEAR_MS } } };
const REQUEST = {
  name: 'alice',
  by: 'operator',
  kind: 'client',
  publicKey: 'alice',
  lifetimeMs: null,
} as const;

async function archivedCluster(options: Partial<WorldOptions> = {}): Promise<Scene> {
  const usual = { seed: 1, size: 3, hosts: 3, latencyMs: 1, isArchived: true, hasCopy: true, debug: false };
  const world = createWorld({ ...usual, ...options });
  onTestFinished(world.end);
  await formCluster(world, 2_000);

  const say = (text: string): void => world.story.add('scenario', text);
  const scene = sceneOf({ world, random: createChance(1).stream('scenario'), say });
  await awaitCopied(scene);
  return scene;
}

/** Runs until the condition holds, and returns every obstacle, warning and outlook that `status` has had meanwhile. */
async function shownUntil(world: World, what: string, holds: () => boolean): Promise<string> {
  const shown = new Set<string>();
  const watch = (): boolean => {
    const view = world.view();
    for (const { code, message } of [...(view?.blocked ?? []), ...(view?.warnings ?? [])])
      shown.add(`${code}: ${message}`);
    shown.add(view?.recovery.outlook?.message ?? '');
    return holds();
  };
  await world.runUntil(what, watch, HEALTHY_WITHIN_MS);
  return [...shown].join('\n');
}

async function clusterWithClient(): Promise<Scene> {
  const scene = await archivedCluster({ ...TLS, size: 1 });
  void scene.world.scheduler()?.certificates.issue(REQUEST);
  await scene.world.run(10_000);
  return scene;
}

/** From their next start on, the schedulers need this long to take a key from a backup location. */
function delayKeys({ tls, clock }: World, delayMs: number): void {
  const authorities = tls?.authorities ?? expect.unreachable();
  const { packingWith } = authorities;
  authorities.packingWith = (orderKey) => {
    const packing = packingWith(orderKey);
    const unpack: typeof packing.unpack = async (bytes, ids) => {
      if (ids.length > 0) await clock.sleep(delayMs);
      return await packing.unpack(bytes, ids);
    };
    return { ...packing, unpack };
  };
}

test('a restore advises no new CA while it reads the archived key', async () => {
  const scene = await clusterWithClient();
  const { world } = scene;
  await loseSite(scene, () => delayKeys(world, 10_000));
  await restoreSite(scene);
  await world.run(1_000);
  await expect(world.scheduler()?.certificates.issue(REQUEST)).rejects.toMatchObject({
    code: 'ca-store-unavailable',
  });

  const shown = await shownUntil(world, 'the restore asks', () => world.outlook()?.state === 'asking');
  expect(shown).not.toMatch(/rotate-ca --force|ca-cannot-sign/);
  expect(shown).toContain('reading the key of the CA');
  expect(shown).toContain('only the archive knows the CA');
});

test('a restore advises a new CA once the backups have not given the key for a minute', async () => {
  const scene = await clusterWithClient();
  const { world } = scene;
  await loseSite(scene, () => delayKeys(world, DAY_MS));
  await restoreSite(scene);
  const startMs = world.clock.monotonicMs();

  const shown = await shownUntil(world, 'the restore is stuck', () => world.outlook()?.state === 'stuck');
  expect(shown).toContain('rotate-ca --force');
  expect(world.clock.monotonicMs() - startMs).toBeGreaterThan(55_000);
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(70_000);
});

test('an adoption calls neither the key of the CA nor a member lost while it reads them', async () => {
  const { world } = await archivedCluster(TLS);
  for (const host of world.seatHosts()) {
    world.killSupervisor(host, { orphan: false });
    if (host !== world.hosts[0]) world.slowLaunch(host, 15_000);
  }
  await world.wipeRecord();
  world.tls?.authorities.loseKeys();
  delayKeys(world, 10_000);

  const isWhole = (): boolean =>
    world.health()?.state === 'healthy' && world.tls?.authorities.held().length === 1;
  const shown = await shownUntil(world, 'the cluster is healthy and has its key', isWhole);
  expect(shown).not.toMatch(/rotate-ca|--bootstrap=restore/);
  expect(shown).toContain('Volumes not read yet');
});

/** The client writes until the members stop. The checkers hold the report against the writes that are really lost. */
async function restoreAfterUninstall(
  scene: Scene,
  meanwhile: () => unknown,
  discardUnarchived = false,
): Promise<RecoveryReport['result']> {
  const { world } = scene;
  world.send({ kind: 'uninstall', by: 'operator', destroyData: true, discardUnarchived });
  await world.runUntil('the cluster is uninstalled', () => world.uninstalled, HEALTHY_WITHIN_MS);
  await loseSite(scene, meanwhile);
  await restoreSite(scene);

  const result = (): RecoveryReport['result'] => world.record()?.recoveries.at(-1)?.result ?? null;
  await world.runUntil('the cluster is restored', () => result() !== null, HEALTHY_WITHIN_MS);
  return result();
}

test('a day after an uninstall, a restore bounds the loss by the last seconds, and still raises the revision', async () => {
  const scene = await archivedCluster();
  const result = (await restoreAfterUninstall(scene, () => undefined)) ?? expect.unreachable();

  const boundMs = result.loss.kind === 'possible' ? result.loss.boundMs : null;
  expect(boundMs).toBeGreaterThan(0);
  expect(boundMs).toBeLessThan(5_000);
  expect(result.estimateMs).toBeUndefined();
  expect(scene.world.clock.wallMs() - result.servedUntilMs).toBeGreaterThan(DAY_MS);
  expect(BigInt(result.file.headRevision)).toBeGreaterThan(10n ** 9n);
});

test('an uninstall that could not stop a majority proves no bound', async () => {
  const scene = await archivedCluster();
  separate(scene, scene.majority, [scene.world.masterHost, ...scene.world.schedulerHosts]);

  const result = await restoreAfterUninstall(scene, () => undefined, true);
  expect(result?.loss).toEqual({ kind: 'possible', boundMs: null });
});

test('an uninstall proves no bound if a backup location was emptied, which may have had a later epoch', async () => {
  const scene = await archivedCluster({ size: 1 });
  const [archive] = placesOf(scene.world);

  const result = await restoreAfterUninstall(scene, () => archive.storage.objects.clear());
  expect(result?.loss).toEqual({ kind: 'possible', boundMs: null });
});
