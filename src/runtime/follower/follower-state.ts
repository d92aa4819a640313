import path from 'node:path';
import * as z from 'zod';
import { knownVersionsSchema } from '../../archiving/catalogue-versions.ts';
import { jsonOf } from '../../base/body.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import { type Ids, type StateStore, StateStoreError } from '../../base/ports.ts';
import { createWorkQueue } from '../../base/work-queue.ts';
import type { FollowerOptions, FollowerState } from '../../follower/follower-ports.ts';
import { type Locations, locationsSchema, NO_LOCATIONS } from '../../protocol/options/forgotten-locations.ts';
import { readRecordIn } from '../state/file-state-store.ts';

const recordSchema = z.object({
  follower: z.object({
    id: z.string(),
    archive: z.object({ id: z.string(), place: z.string() }).nullable(),
    // Release 0.8 writes neither, and ignores both.
    followed: z.object({ archiveId: z.string(), epoch: z.number().int() }).optional(),
    term: z
      .object({
        generation: z.number().int(),
        clusterId: z.string(),
        archiveCreatedAtMs: z.number(),
        epochCreatedAtMs: z.number(),
      })
      .nullish(),
    foreignArchiveId: z.string().optional(),
    copyUncheckedSince: z.enum(['creation', 'claim']).optional(),
    locations: locationsSchema.optional(),
    catalogues: knownVersionsSchema.optional(),
  }),
});

/** Returns `null` if no follower has its state in this directory. It takes no lock. */
export async function readFollowerState(directory: string): Promise<FollowerState | null> {
  const stored = await readRecordIn(directory);
  return stored === null ? null : parseRecord(stored.bytes);
}

/** A default state directory may be another archive's. */
export function usedLocationsIn(state: FollowerState | null, { archive }: Locations): Locations {
  return state?.locations?.archive === archive ? state.locations : NO_LOCATIONS;
}

function parseRecord(bytes: Uint8Array): FollowerState | null {
  return recordSchema.safeParse(jsonOf(Buffer.from(bytes).toString())).data?.follower ?? null;
}

/** Rejects with a {@link StateStoreError} if the record is damaged, or is a scheduler's. */
export async function loadFollowerState(
  store: StateStore,
  directory: string,
  ids: Ids,
): Promise<Pick<FollowerOptions, 'state' | 'saveState'>> {
  const stored = await store.load().catch((cause: unknown) => {
    if (!hasCode(cause, 'corrupt')) throw cause;
    const hint = `Delete ${path.join(directory, 'record')}. That loses no backup.`;
    throw new StateStoreError('corrupt', describeError(cause), { hint });
  });

  const inOrder = createWorkQueue();
  const saveState = (follower: FollowerState): Promise<void> =>
    inOrder(async () => {
      // A save that has failed may still have raised the version. The lock keeps other writers out.
      const version = (await store.load())?.version ?? null;
      await store.save(Buffer.from(JSON.stringify({ follower })), version);
    });
  if (stored === null) return { state: { id: ids.uuid(), archive: null }, saveState };

  const state = parseRecord(stored.bytes);
  if (state !== null) return { state, saveState };

  throw new StateStoreError('unreadable', `${directory} holds the state of a scheduler`, {
    hint: sentences`Give the follower a ${option('--state-dir')} of its own.`,
  });
}
