import { expect, test } from 'vitest';
import { renderOffers } from '../../src/cli/status/offers-table.ts';
import type { DebugOffers } from '../../src/protocol/api/offer-report.ts';

const plain = (text: string): string => text;

function answer(offers: number): DebugOffers {
  return {
    summary: [
      {
        'pod-instance-name': 'etcd-2',
        since: '2026-01-02T03:04:05.000Z',
        last: '2026-01-02T03:05:06.000Z',
        looked: 412,
        fitted: 0,
        failed: [
          { requirement: 'cpus', offers: 400 },
          { requirement: 'hostname UNIQUE', offers: 12 },
        ],
      },
    ],
    offers: Array.from({ length: offers }, (_, at) => ({
      timestamp: '2026-01-02T03:05:06.000Z',
      'pod-instance-name': 'etcd-2',
      outcome: 'fail' as const,
      explanation: 'cpus: 1 needed, 0.5 free, 0.5 missing',
      requirements: [],
      offer: { id: `O${at}`, agent_id: `S${at}`, hostname: `agent-${at}`, zone: at === 0 ? 'z1' : null },
    })),
  };
}

test('prints a summary, then each offer with the reason why it does not fit', () => {
  expect(renderOffers(answer(2), plain)).toBe(
    [
      'etcd-2: 412 offers from 03:04:05Z to 03:05:06Z, none fits',
      '  400 of 412 offers do not fit: cpus',
      '  12 of 412 offers do not fit: hostname UNIQUE',
      '  03:05:06Z fail agent-0 in z1 O0',
      '    cpus: 1 needed, 0.5 free, 0.5 missing',
      '  03:05:06Z fail agent-1 O1',
      '    cpus: 1 needed, 0.5 free, 0.5 missing',
      '',
    ].join('\n'),
  );
});

test('prints only the newest offers, and the number of older ones', () => {
  const text = renderOffers(answer(30), plain);
  expect(text).not.toContain('agent-9 ');
  expect(text).toContain('agent-29 ');
  expect(text).toContain('… and 10 older offers (use --json to see them)');
});

test('reports that no member has needed an offer', () => {
  expect(renderOffers({ summary: [], offers: [] }, plain)).toContain('no member has needed an offer');
});
