import { describe, expect, it } from 'vitest';
import { SmallWorld } from './small-world.ts';

function worldAt(revision: bigint): SmallWorld {
  const world = new SmallWorld();
  world.until(() => world.isWhole());
  world.applied = revision;
  for (const member of world.members.values()) member.applied = revision;
  world.step();
  world.story.length = 0;
  return world;
}

const compactions = (world: SmallWorld): string[] =>
  world.story.filter((line) => line.startsWith('to revision'));

describe('a revision older than --auto-compaction-retention', () => {
  it('is compacted once, by one member', () => {
    const world = worldAt(50_000n);
    world.expiredRevision = '20000';
    for (let pass = 0; pass < 5; pass += 1) world.step();
    expect(compactions(world)).toEqual(['to revision 20000']);
    world.expiredRevision = '30000';
    world.step();
    expect(compactions(world)).toEqual(['to revision 20000', 'to revision 30000']);
  });

  it('is not compacted before the archive has it', () => {
    const world = worldAt(50_000n);
    world.archive = { archivedRevision: '0', verifiedFull: null };
    world.expiredRevision = '20000';
    world.step();
    expect(compactions(world)).toEqual([]);
    world.archive = { archivedRevision: '15000', verifiedFull: null };
    world.step();
    expect(compactions(world)).toEqual(['to revision 15000']);
  });

  it('is compacted in a few steps while the archive catches up in many', () => {
    const world = worldAt(50_000n);
    world.expiredRevision = '20000';
    for (let archived = 100; archived <= 20_000; archived += 100) {
      world.archive = { archivedRevision: String(archived), verifiedFull: null };
      world.step();
    }
    expect(compactions(world).length).toBeLessThan(10);
    expect(compactions(world).at(-1)).toBe('to revision 20000');
  });

  it('is not compacted during a defragmentation or a NOSPACE alarm', () => {
    const world = worldAt(50_000n);
    world.tell({ kind: 'defragment', slot: null, by: 'alice', force: false });
    world.expiredRevision = '20000';
    world.step();
    expect(compactions(world)).toEqual([]);
    world.until(() => compactions(world).length > 0);
    expect(world.record.space).toBeNull();
  });

  it('is ignored if it is from before a restore', () => {
    const world = worldAt(50_000n);
    world.expiredRevision = '60000';
    world.step();
    expect(compactions(world)).toEqual([]);
  });
});
