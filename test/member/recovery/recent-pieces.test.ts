import { expect, test } from 'vitest';
import { RecentPieces } from '../../../src/member/recovery/recent-pieces.ts';

const MIB = 1024 * 1024;

test('over several laps, a piece is either forgotten or as it was added', () => {
  const recent = new RecentPieces();
  const pieceOf = (index: number): Buffer => Buffer.alloc(5 * MIB - 100_003 * index, index + 1);
  recent.add('0', pieceOf(0));
  const held = recent.get('0');

  for (let index = 1; index < 30; index += 1) recent.add(String(index), pieceOf(index));

  const states = Array.from({ length: 30 }, (_, index) => recent.get(String(index))?.equals(pieceOf(index)));
  expect(states).not.toContain(false);
  expect(states.slice(0, 10)).not.toContain(true);
  expect(states.slice(-10)).not.toContain(undefined);
  expect(held?.equals(pieceOf(0))).toBe(true);
});
