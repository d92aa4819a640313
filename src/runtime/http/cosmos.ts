import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import { joinMessages } from '../../base/message.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { askDcos, type DcosCluster, FIND_SERVICE, hintForStatus, notLoggedIn } from './admin-router.ts';

/* A client for Cosmos, the DC/OS package manager, which stores the options that a service was installed with. */

/** A request to the DC/OS package manager has failed. */
export class CosmosError extends CodedError<
  'unreachable' | 'refused' | 'unexpected-response' | 'no-options'
> {}

export interface DcosService {
  readonly cluster: DcosCluster;
  /** A valid framework name, such as `etcd` or `/team/etcd`. */
  readonly name: string;
}

export type PackageOptions = Readonly<Record<string, unknown>>;

export interface ServiceUpdate {
  readonly options: PackageOptions | undefined;
  /** Whether the stored options are dropped. Otherwise, `options` are merged into them. */
  readonly replace: boolean;
}

const descriptionSchema = z.object({
  package: z.object({
    version: z.string(),
    config: z.record(z.string(), z.unknown()).nullish(),
    resource: z.unknown().optional(),
    /** The template is in base64. */
    marathon: z.object({ v2AppMustacheTemplate: z.string() }).nullish(),
  }),
  upgradesTo: z.array(z.string()),
  downgradesTo: z.array(z.string()),
  /** The stored options and the package's defaults. Missing if the app was not created by Cosmos. */
  resolvedOptions: z.record(z.string(), z.unknown()).nullish(),
});
export type ServiceDescription = z.infer<typeof descriptionSchema>;
const updateSchema = z.object({ marathonDeploymentId: z.string() });
const errorSchema = z.object({ type: z.string(), message: z.string(), data: z.unknown().optional() });

/** What Cosmos reports about one violated rule of the package's schema. */
const violationSchema = z.object({
  keyword: z.string().optional(),
  message: z.string(),
  instance: z.object({ pointer: z.string() }),
  /** For an `allOf` or `anyOf`, the violations of each of its parts. */
  reports: z.record(z.string(), z.array(z.unknown())).optional(),
});

const HINTS = new Map([
  ['MarathonAppNotFound', FIND_SERVICE],
  ['AppIdChanged', 'A service cannot be renamed. With --replace, the options must contain its service.name.'],
  ['OptionsNotStored', 'Pass all options of the service, and add --replace.'],
  [
    'JsonSchemaMismatch',
    'Nothing was changed. To list the valid options, run dcos package describe etcd --config.',
  ],
]);

export async function describeService(service: DcosService): Promise<ServiceDescription> {
  return await call(service, 'describe', {}, descriptionSchema);
}

/** Makes Marathon restart the scheduler with new options, even if an earlier deployment has not finished. */
export async function updateService(
  service: DcosService,
  update: ServiceUpdate,
): Promise<z.infer<typeof updateSchema>> {
  return await call(service, 'update', update, updateSchema);
}

type Action = 'describe' | 'update';

async function call<T>(
  service: DcosService,
  action: Action,
  fields: object,
  schema: z.ZodType<T>,
): Promise<T> {
  const { status, text } = await post(service, action, fields);
  const json = jsonOf(text);
  const answer = schema.safeParse(json);
  if (status === 200 && answer.success) return answer.data;
  if (status === 401) throw notLoggedIn();
  if (status === 403) {
    throw new CosmosError('refused', `DC/OS does not let you ${action} the service ${service.name}`, {
      hint: 'Ask an administrator for access to the package manager and to the service’s Marathon app.',
    });
  }
  const { data: error } = errorSchema.safeParse(json);
  if (error !== undefined && status < 500) {
    const details = violationsIn((error.data as { errors?: unknown } | null | undefined)?.errors);
    const hint = HINTS.get(error.type);
    const message = [`DC/OS refuses to ${action} ${service.name}: ${error.message}`, ...details].join('\n');
    throw new CosmosError('refused', message, hint === undefined ? {} : { hint });
  }
  const reason = error?.message ?? responseExcerpt(text);
  throw new CosmosError(
    'unexpected-response',
    `the DC/OS package manager responded with status ${status}: ${reason}`,
    {
      hint: hintForStatus(status) + cautionFor(action),
    },
  );
}

async function post(
  { cluster, name }: DcosService,
  action: Action,
  fields: object,
): Promise<{ readonly status: number; readonly text: string }> {
  const mediaType = (part: string): string =>
    `application/vnd.dcos.service.${action}-${part}+json;charset=utf-8;version=v1`;
  const request = {
    method: 'POST',
    path: `/cosmos/service/${action}`,
    headers: { 'content-type': mediaType('request'), accept: mediaType('response') },
    body: JSON.stringify({ appId: name, ...fields }),
  } as const;
  return await askDcos(
    cluster,
    request,
    ({ reason, cause, hint, mayHaveArrived }) =>
      new CosmosError('unreachable', `cannot reach the DC/OS package manager at ${cluster.url}: ${reason}`, {
        cause,
        hint: joinMessages([hint, mayHaveArrived ? cautionFor(action) : '']),
      }),
  );
}

function cautionFor(action: Action): string {
  return action === 'update' ? '\nThe update may have been applied. It is safe to repeat.' : '';
}

/** Returns one line for each violation. Rules about several options hide their reason in the innermost reports. */
function violationsIn(reports: unknown): readonly string[] {
  return (Array.isArray(reports) ? reports : []).flatMap((report) => {
    const { data } = violationSchema.safeParse(report);
    // The report of a `not` says only that something matched.
    if (data === undefined || data.keyword === 'not') return [];
    if (data.reports !== undefined) return violationsIn(Object.values(data.reports).flat());
    const key = data.instance.pointer.slice(1).replaceAll('/', '.');
    return [key === '' ? data.message : `${key}: ${data.message}`];
  });
}
