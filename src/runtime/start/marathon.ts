import { createHash } from 'node:crypto';
import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { appSchema } from '../http/marathon.ts';
import { schedulerUrlOf } from '../setup/command-defaults.ts';
import { isValues, type Values } from '../setup/directory-options.ts';
import { copyLinesOf, MARATHON_FILE, marathonAppOf, partOf } from '../setup/marathon.ts';
import { readValues, type Setup, SetupError } from '../setup/setup.ts';
import { taskUrlOf, watchApp } from './app-watch.ts';
import { changesBetween, settingsOf } from './changes.ts';
import { directScheduler } from './direct-scheduler.ts';
import { inspectGenerated } from './generated-file.ts';
import { installedOptionsOf } from './installed-options.ts';
import type { Change, Platform, Step, Wanted } from './platform.ts';
import { attempt } from './programs.ts';

const KEY_LABEL = 'ETCD_MESOS_ORDER_KEY';
/** Marathon adds its defaults to an app, so only a hash of the fields' names shows that one was removed. */
const FIELDS_LABEL = 'ETCD_MESOS_FIELDS';

/** @param setup the directory without the options for one start */
export async function openMarathon(setup: Setup, address: string): Promise<Platform> {
  const file = path.join(setup.directory, MARATHON_FILE);
  const id = path.posix.join('/', String(marathonAppOf(setup, await readValues(file))['id']));
  const base = address.replace(/\/+$/, '');
  const url = `${base}/v2/apps${id}`;
  const read = (): Promise<Values | null> => request('GET', url);
  const { ask, accepts, command } = directScheduler(setup);
  const { look, restarting } = watchApp({
    read: async () => appSchema.nullable().parse(await read())?.app ?? null,
    async ask(running) {
      const sighting = await ask(running.map(taskUrlOf));
      if (sighting.state !== 'silent' || !/ENOTFOUND|EAI_AGAIN/.test(sighting.why)) return sighting;
      // This machine may not know the agents' names. The master has the address that the scheduler advertises.
      const advertised = await schedulerUrlOf(setup.options);
      return running.some(({ ports }) => advertised.endsWith(`:${ports[0]}`))
        ? await ask([advertised])
        : sighting;
    },
    logAdvice: (task) =>
      `The reason is in the file stderr of its sandbox. The Mesos master’s page lists it as ${task}.`,
    queueAdvice: `To see why, run: ${lineOf(['curl', '--netrc-optional', `${hideCredentials(base)}/v2/queue`])}`,
  });
  const put = (app: Values): Step => requestStep('PUT', `${url}?force=true&partialUpdate=false`, app);
  const inspect: Platform['inspect'] = async (wanted) => {
    const stored = await readValues(file);
    const app = labelled({ ...marathonAppOf(wanted, stored), id }, wanted);
    const answer = await read();
    const old = answer && partOf(answer, 'app');
    const changes = old === null ? [] : changesOf(old, app);
    const isSame = old !== null && changes.length === 0;
    return {
      ...inspectGenerated(file, {
        stored,
        lasting: marathonAppOf(setup, stored),
        installed: settingsOf(old),
      }),
      name: `the Marathon app ${id}`,
      installed: old && {
        fingerprint: settingsOf(old['labels'])[KEY_LABEL] ?? null,
        options: installedOptionsOf({ environment: settingsOf(old['env']) }),
      },
      hasState: null,
      build: null,
      copyLines: copyLinesOf(wanted),
      absentLocations: [],
      changes,
      outdated: [],
      problems: [],
      prepare: [],
      restart: [isSame ? restarting(requestStep('POST', `${url}/restart?force=true`, {})) : put(app)],
      revert: old === null ? [] : [put(labelled(withFormerOptions(app, old), wanted))],
    };
  };
  return { inspect, look, accepts, command };
}

/** Marathon adds nothing to these. */
const isExact = (name: string): boolean => /^(env|labels)\./.test(name);

function labelled(app: Values, { fingerprint }: Wanted): Values {
  const names = Object.keys(settingsOf(app)).filter((name) => !isExact(name));
  const fields = createHash('sha256').update(names.toSorted().join()).digest('hex').slice(0, 12);
  return {
    ...app,
    labels: { ...partOf(app, 'labels'), [KEY_LABEL]: fingerprint ?? undefined, [FIELDS_LABEL]: fields },
  };
}

function changesOf(old: Values, app: Values): readonly Change[] {
  const isMarathonsChoice = ({ name, after }: Change): boolean =>
    !isExact(name) && (after === undefined || (after === '0' && /port$/i.test(name)));
  return changesBetween(settingsOf(old), settingsOf(app)).filter((change) => !isMarathonsChoice(change));
}

/** The user and the volumes follow from the options too. */
function withFormerOptions(app: Values, old: Values): Values {
  const container = { ...partOf(app, 'container'), volumes: partOf(old, 'container')['volumes'] };
  return { ...app, user: old['user'], env: old['env'], ...('container' in app && { container }) };
}

function requestStep(method: 'PUT' | 'POST', url: string, body: Values): Step {
  return {
    text: `${method} ${hideCredentials(url)}`,
    run: async () => void (await request(method, url, body)),
  };
}

/** Uses curl, which knows the operator's login, CAs and proxy. Returns `null` if what is read does not exist. */
async function request(method: 'GET' | 'PUT' | 'POST', url: string, body?: Values): Promise<Values | null> {
  const content = body === undefined ? [] : ['-H', 'Content-Type: application/json', '--data-binary', '@-'];
  // Older curls cannot both fail on a refusal and show its reason, so the status follows the answer.
  const words = [
    'curl',
    '-sS',
    '--netrc-optional',
    '--max-time',
    '60',
    '-w',
    '%{http_code}',
    '-X',
    method,
    ...content,
    url,
  ];
  const { stdout, failure } = await attempt(words, { input: JSON.stringify(body ?? {}) });
  const status = stdout.slice(-3);
  const text = stdout.slice(0, -3);
  const answer = jsonOf(text);
  if (failure === null && status.startsWith('2') && isValues(answer)) return answer;
  if (failure === null && status === '404' && method === 'GET') return null;
  const cause = failure ?? `status ${status}: ${responseExcerpt(text)}`;
  throw new SetupError(
    'step-failed',
    `Marathon has not accepted ${method} ${hideCredentials(url)}: ${cause}`,
    {
      hint: 'Check --marathon, marathon.json, and your login in ~/.netrc. Then repeat your command.',
    },
  );
}
