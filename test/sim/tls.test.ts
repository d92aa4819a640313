import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const KEY_LOST: RegExp = /cannot sign certificates problem=the key of the CA \S+ is lost/;
const RECORD_LOST: RegExp = /found [1-9] seats of cluster .* no cluster record is stored/;

/** One seed for each story of `tls-run.ts`. `npm run sim -- --scenario tls` runs many more. */
test.each([
  {
    seed: 6,
    story: 'is switched to TLS and back',
    situation: [
      /is done the peer port changes to https/,
      /is done the client port stops serving http\n/,
      /is done the peer port changes to http\n/,
      /is done the client port stops serving https/,
    ],
  },
  {
    seed: 7,
    story: 'comes back in the same epoch after everything has expired',
    situation: [
      /the schedulers are away until all certificates have expired/,
      /scheduler \d+ is started/,
      /certificates are due for renewal/,
    ],
  },
  {
    seed: 2,
    story: 'gets a new certificate authority, and then survives a disaster',
    situation: [
      /done the certificate authority is being replaced/,
      /is done etcd must load its TLS setup/,
      /starting epoch 2/,
    ],
  },
  {
    seed: 27,
    story: 'is turned around in the middle of a switch',
    situation: [
      // The peer ports change last, so the switch is unfinished as long as none of them has.
      /is done the client port also serves https(?:(?!the peer port changes).)*the switch away from TLS has been started/s,
    ],
  },
  {
    seed: 10,
    story: 'survives the loss of the authority’s key',
    situation: [KEY_LOST, /done the certificate authority is being replaced/],
  },
  {
    seed: 5,
    story: 'stays closed without the option and without its record',
    situation: [/the scheduler restarts without --tls/, RECORD_LOST],
  },
  {
    seed: 628_262_634,
    story: 'is damaged before its new member could be compared, and heals once an operator decides',
    situation: [/the data of \S+ is damaged/, /new members will be filled from/, /cluster is healthy/],
  },
  {
    seed: 824_148_318,
    story: 'switches a member whose start a restored record has forgotten',
    situation: [/start etcd \(join\).*together with its record/s, /the TLS restart of etcd-2 is done/],
  },
  {
    seed: 900_000_219,
    story: 'switches a member whose volume a restored record takes for empty',
    situation: [/start etcd \(join\).*together with its record/s, /the TLS restart of etcd-0 is done/],
  },
  {
    seed: 523_669_968,
    story: 'closes the scheme that the operator means, although the record is lost on the way to http',
    situation: [
      /https is closed/,
      /refused this would close http/,
      /is done the client port stops serving https/,
    ],
  },
])('a simulated cluster $story', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'tls' }, situation);
});

test.each([
  {
    seed: 5,
    ailment: 'a wrong clock',
    situation: [/the scheduler starts with a clock that is \S+ days ahead/, /this scheduler is taking over/],
  },
  { seed: 1, ailment: 'a lost key', situation: [KEY_LOST] },
  { seed: 2, ailment: 'a failing store', situation: [/the scheduler’s store (hangs|refuses)/] },
  { seed: 3, ailment: 'a lost record', situation: [RECORD_LOST] },
  {
    seed: 4,
    ailment: 'a --force that was meant for something else',
    situation: [
      /done the certificate authority is being replaced/,
      /somebody runs tls (close|enable) --force/,
      /is done etcd must load its TLS setup/,
    ],
  },
])('a scheduler with $ailment turns no client away', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'harm' }, situation);
});
