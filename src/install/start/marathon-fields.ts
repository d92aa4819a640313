import { createHash } from 'node:crypto';
import type { Values } from '../../protocol/options/directory-options.ts';
import { partOf } from '../setup/marathon.ts';
import { changesBetween, settingsOf } from './changes.ts';
import type { Change, Settings } from './platform.ts';

/* Marathon shows another app than it was sent: it adds defaults, moves older fields, and drops unknown ones. */

/** Holds a hash of what cannot be compared with Marathon's answer, so that an edit of it is still noticed. */
const FIELDS_LABEL = 'ETCD_MESOS_FIELDS';

/** The fields of an app that Marathon 1.9 shows as they were sent, apart from its defaults. */
const KEPT_FIELDS = new Set(
  `args backoffFactor backoffSeconds check cmd constraints container cpus disk env executor executorResources fetch gpus
  healthChecks id instances killSelection labels maxLaunchDelaySeconds mem networks portDefinitions readinessChecks
  requirePorts resourceLimits role secrets taskKillGracePeriodSeconds tty unreachableStrategy upgradeStrategy user`.split(
    /\s+/,
  ),
);

const MOVED_FIELDS: readonly (readonly [sent: RegExp, shown: string])[] = [
  [/^uris\.(\d+)$/, 'fetch.$1.uri'],
  [/^ports\.(\d+)$/, 'portDefinitions.$1.port'],
  [/^container\.docker\.portMappings\./, 'container.portMappings.'],
  [/^ipAddress\.networkName$/, 'networks.0.name'],
];

/** Marathon adds nothing to these. */
const isExact = (name: string): boolean => /^(env|labels)\./.test(name);
/** Nor does it add any of these. */
const HAS_NO_DEFAULT =
  /^(cmd|user|(args|constraints)\..*|fetch\.\d+\.uri|container\.volumes\.\d+\.containerPath)$/;

function isRewritten(name: string): boolean {
  const [field = ''] = name.split('.');
  return !KEPT_FIELDS.has(field) || /^container\.docker\.(network$|portMappings\.)/.test(name);
}

export function withFieldsLabel(app: Values): Values {
  const fields = Object.entries(settingsOf(app))
    .filter(([name]) => !isExact(name))
    .map(([name, value]) => (isRewritten(name) ? `${name}=${value}` : name));
  const hash = createHash('sha256').update(fields.toSorted().join()).digest('hex').slice(0, 12);
  return { ...app, labels: { ...partOf(app, 'labels'), [FIELDS_LABEL]: hash } };
}

/** Finds both the edits of the directory, and the changes that somebody has made in Marathon. */
export function changesOf(shown: Values, app: Values): readonly Change[] {
  const before = settingsOf(shown);
  const isMarathonsChoice = ({ name, after }: Change): boolean => {
    if (isExact(name) || HAS_NO_DEFAULT.test(name)) return false;
    return after === undefined || (after === '0' && /port$/i.test(name));
  };
  return changesBetween(before, expectedOf(app, before)).filter((change) => !isMarathonsChoice(change));
}

/** The values that Marathon shows if it has this app. */
function expectedOf(app: Values, shown: Settings): Settings {
  const expected = new Map<string, string>();
  for (const [name, value] of Object.entries(settingsOf(app))) {
    const moved = MOVED_FIELDS.find(([sent]) => sent.test(name));
    const shownName = moved === undefined ? name : name.replace(...moved);
    // A Marathon that is older than the new field shows the old one.
    if (name in shown && !(shownName in shown)) expected.set(name, value);
    else if (!isRewritten(shownName)) expected.set(shownName, value);
  }

  // Marathon keeps only the roles that the app may use, in any order, and falls back to the unreserved resources.
  const sentRoles = [app['acceptedResourceRoles'] ?? []].flat().map(String);
  for (const [name, role] of Object.entries(shown)) {
    const isAdded = name.startsWith('acceptedResourceRoles.') && role !== '*' && !sentRoles.includes(role);
    if (isAdded && sentRoles.length > 0) expected.set(name, sentRoles.join());
  }
  return Object.fromEntries(expected);
}

/** What Marathon reports beside the definition. With `version`, a PUT would be a roll-back, and take no other field. */
const REPORTED =
  /^(version|versionInfo|tasks.*|taskStats|deployments|lastTaskFailure|readinessCheckResults)$/;

/** Returns an app that Marathon has shown in the form that it accepts. */
export function definitionOf(shown: Values): Values {
  return Object.fromEntries(Object.entries(shown).filter(([field]) => !REPORTED.test(field)));
}
