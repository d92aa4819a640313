import type { FrameworkInfo, Resource, TaskInfo } from '../../../mesos/wire.ts';
import { type ResourceOperation, resourcesOf } from '../../resources/operations.ts';
import type { Action, Authorizer } from './acls.ts';

/** Returns an error message if the framework is not authorized to use its roles, otherwise `null`. */
export function registrationRefusal(authorize: Authorizer, info: FrameworkInfo): string | null {
  if (authorize('register_frameworks', info.principal ?? null, info.roles)) return null;
  const roles = info.roles.length === 0 ? '{}' : `{ ${info.roles.join(', ')} }`;
  return `Not authorized to register framework ${info.id?.value ?? ''} with roles ${roles}`;
}

/** Returns an error message if the framework may not run the task as the requested user, otherwise `null`. */
export function launchRefusal(authorize: Authorizer, info: FrameworkInfo, task: TaskInfo): string | null {
  const user = task.command?.user ?? info.user;
  if (authorize('run_tasks', info.principal ?? null, [user])) return null;
  const what = `launch task ${task.task_id.value} of framework ${info.id?.value ?? ''} under user '${user}'`;
  return `${notAuthorized(info)} ${what}`;
}

interface OperationAction {
  readonly action: Action;
  /** The action's name in Mesos's error messages. */
  readonly name: string;
  /** Returns the resource's role or principal. This value is the object that the ACLs must allow. */
  readonly objectOf: (resource: Resource) => string | undefined;
}

const reservedRole = (resource: Resource): string => resource.reservations?.at(-1)?.role ?? '*';
const ACTIONS: Readonly<Record<ResourceOperation['type'], OperationAction>> = {
  RESERVE: { action: 'reserve_resources', name: 'RESERVE_RESOURCES', objectOf: reservedRole },
  UNRESERVE: {
    action: 'unreserve_resources',
    name: 'UNRESERVE_RESOURCES',
    objectOf: (resource) => resource.reservations?.at(-1)?.principal,
  },
  CREATE: { action: 'create_volumes', name: 'CREATE_VOLUME', objectOf: reservedRole },
  DESTROY: {
    action: 'destroy_volumes',
    name: 'DESTROY_VOLUME',
    objectOf: (resource) => resource.disk?.persistence?.principal,
  },
};

/** Returns an error message if the operation is not authorized, otherwise `null`. */
export function operationRefusal(
  authorize: Authorizer,
  info: FrameworkInfo,
  operation: ResourceOperation,
): string | null {
  const { action, name, objectOf } = ACTIONS[operation.type];
  for (const resource of resourcesOf(operation)) {
    const value = objectOf(resource);
    if (authorize(action, info.principal ?? null, value === undefined ? null : [value])) continue;
    const object = value === undefined ? 'ANY object' : `object ${showObject(value, resource)}`;
    return `${notAuthorized(info)} perform action ${name} on ${object}`;
  }
  return null;
}

function notAuthorized({ principal = '' }: FrameworkInfo): string {
  return `Principal '${principal}' no authorized to`;
}

/** Imitates Mesos's JSON output, which uses protobuf field order and prints doubles with a decimal point. */
function showObject(value: string, resource: Resource): string {
  const { name, type, scalar, ranges, allocation_info, reservations, disk } = resource;
  const ordered = { name, type, scalar, ranges, allocation_info, reservations, disk };
  const text = JSON.stringify({ value, resource: ordered });
  return text.replace(/("scalar":\{"value":-?\d+)\}/, '$1.0}');
}
