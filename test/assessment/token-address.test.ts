import { expect, test } from 'vitest';
import { summaryLines } from '../../src/assessment/cluster-status.ts';
import { plainText } from '../../src/assessment/phrase.ts';
import { commandLinesOf } from '../../src/framework/page/command-lines.ts';
import type { TlsView } from '../../src/protocol/api/tls-view.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { sampleView } from '../framework/sample-view.ts';

const OPEN: TlsView = {
  wanted: 'off',
  isChanging: false,
  servesPlain: true,
  servesTls: false,
  notices: [],
  authorities: [],
  members: [],
  issued: [],
};
const CLOSED: TlsView = {
  ...OPEN,
  wanted: 'required',
  servesPlain: false,
  servesTls: true,
  authorities: [{ id: 'ca', signs: true, hasKey: true, notAfterMs: 1 }],
};

function shownAddresses(view: PublishedView): readonly string[] | null {
  const lines = summaryLines(view).map(({ phrase }) => plainText(phrase));
  return lines.join('\n').match(/https?:\/\/10\.0\.0\.8:23400/g);
}

test('status shows the address for tokens first, and the plain one for readers without a token', () => {
  expect(shownAddresses(sampleView({ tls: CLOSED }))).toEqual([
    'https://10.0.0.8:23400',
    'http://10.0.0.8:23400',
  ]);
  expect(shownAddresses(sampleView({ tls: OPEN }))).toEqual(['http://10.0.0.8:23400']);
  expect(shownAddresses(sampleView())).toEqual(['http://10.0.0.8:23400']);
});

test('the page’s commands use HTTPS if they send a token', () => {
  const lineFor = (command: string): string =>
    commandLinesOf(sampleView({ tls: CLOSED }), { advice: '', command }).plain;
  expect(lineFor('backup now')).toContain('--scheduler https://10.0.0.8:23400 --token-file');
  expect(lineFor('tls status')).toMatch(/--scheduler http:\/\/10\.0\.0\.8:23400$/);
});
