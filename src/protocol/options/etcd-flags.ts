import { option, sentences } from '../../base/message.ts';
import type { Objection, OptionKind, ParsedValue } from './option-kinds.ts';

/* Parses `--etcd-flags`. Whether etcd knows a flag depends on its version, so that is left to etcd. */

/** The flags that are refused, by their names without `experimental-`. The first match gives the reason. */
const REFUSED: readonly (readonly [names: RegExp, why: string, ownOption?: string])[] = [
  [
    /^(heartbeat-interval|election-timeout|quota-backend-bytes|snapshot-count)$/,
    'use the scheduler’s option of that name',
  ],
  [/^auto-compaction-/, 'it would not wait for the archive', '--auto-compaction-retention'],
  [/^(force-new-cluster.*|unsafe-.*|strict-reconfig-check|socket-reuse-port)$/, 'it endangers the data'],
  [/^(enable-v2.*|v2-deprecation)$/, 'data of the v2 API is neither archived nor recovered'],
  [/^max-(wals|snapshots)$/, 'the size of the volume relies on etcd’s default'],
  [/^(logger|log-.*|debug|enable-log-rotation)$/, 'the supervisor reads and rotates etcd’s log'],
  [/^(h|help|version|config-file|proxy.*)$/, 'etcd would not run as a member'],
  [/^(peer-.*|client-(cert|key|crl)-.*|(cert|key|ca|trusted-ca)-file|auto-tls)$/, 'use --tls'],
  [/^listen-metrics-urls$/, 'the scheduler lists each member’s metrics at /v1/metrics/targets'],
  [
    /^(name|(data|wal)-dir|listen-.*|.*advertise-.*|initial-cluster.*|discovery.*|host-whitelist)$/,
    'the scheduler chooses each member’s name, files and addresses',
  ],
  [
    /^(pre-vote|initial-corrupt-check|next-cluster-version-compatible|max-learners)$/,
    'the scheduler relies on its own setting',
  ],
];

/** Below this, the scheduler's own requests fail. Above it, a recovery needs too much memory for one entry. */
const REQUEST_BYTES = { min: 64 * 1024, max: 32 * 1024 ** 2 };
const LENGTH_MAX = 2048;
const FLAG = /^--?([a-z][a-z0-9-]*)(?:=([!-~]*))?$/;

/** The value is sorted, so that another order of the same flags restarts no member. */
export const etcdFlagsKind: OptionKind<string> = {
  name: 'flags',
  accepts:
    'flags of etcd in the form --name=value, separated by spaces, such as --max-request-bytes=10485760',
  schema: { type: 'string' },
  parse: parseFlags,
  fromJson: (value) =>
    Array.isArray(value) && value.every((one) => typeof one === 'string') ? value.join(' ') : null,
  format: (value) => value,
};

function parseFlags(text: string): ParsedValue<string> {
  if (text.length > LENGTH_MAX) return { problem: `the flags have more than ${LENGTH_MAX} characters` };
  const flags = new Map<string, string>();
  for (const word of text.match(/\S+/g) ?? []) {
    // Without a value of its own, a flag would take the next flag as its value.
    const [, name, value = 'true'] = FLAG.exec(word) ?? [];
    if (name === undefined) return { problem: `${JSON.stringify(word)} does not have the form --name=value` };
    if (flags.has(name)) return { problem: `--${name} is given twice` };
    flags.set(name, value);
  }
  const refusal = refusalOf(flags);
  if (refusal !== null) return refusal;
  return {
    value: [...flags]
      .map(([name, value]) => `--${name}=${value}`)
      .toSorted()
      .join(' '),
  };
}

/** Names every refused flag at once, because whoever copies a manifest's flags has a dozen of them. */
function refusalOf(flags: ReadonlyMap<string, string>): Objection | null {
  const refused = [...flags].flatMap(([name, value]) => {
    const objection = objectionTo(name.replace(/^experimental-/, ''), value);
    return objection === null ? [] : [{ flag: `--${name}`, ...objection }];
  });
  if (refused.length === 0) return null;

  const problems = [...Map.groupBy(refused, ({ problem }) => problem)].map(([why, alike]) => {
    const names = alike.map(({ flag }) => flag).join(', ');
    return `${names} ${alike.length === 1 ? 'is' : 'are'} refused: ${why}`;
  });
  return { problem: problems.join('; '), hint: refused.find(({ hint }) => hint !== undefined)?.hint };
}

function objectionTo(name: string, value: string): Objection | null {
  if (name === 'feature-gates' && /InitialCorruptCheck|AllAlpha/.test(value))
    return { problem: 'the scheduler sets InitialCorruptCheck' };
  if (name === 'cipher-suites' && value.includes('_RSA_') && !value.includes('_ECDSA_'))
    return { problem: 'the members have ECDSA keys, so clients of TLS 1.2 need a TLS_ECDHE_ECDSA suite' };
  const { min, max } = REQUEST_BYTES;
  if (
    name === 'max-request-bytes' &&
    !(/^[1-9]\d*$/.test(value) && Number(value) >= min && Number(value) <= max)
  )
    return { problem: `it must be a number from ${min} to ${max}` };

  const [, problem, ownOption] = REFUSED.find(([names]) => names.test(name)) ?? [];
  if (problem === undefined) return null;
  return { problem, hint: ownOption && sentences`Remove --${name}, and set ${option(ownOption)}.` };
}
