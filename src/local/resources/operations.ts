import type { Operation, Resource } from '../../mesos/wire.ts';
import { formatResources } from './resource-text.ts';
import {
  addResources,
  containsResources,
  type Resources,
  subtractResources,
  withoutAllocation,
  withoutReservation,
  withoutVolume,
} from './resources.ts';

/** A RESERVE, UNRESERVE, CREATE or DESTROY operation. */
export type ResourceOperation = Exclude<Operation, { type: 'LAUNCH' | 'LAUNCH_GROUP' }>;

/** Returns the resources that `operation` consumes and the resources that it produces. */
function conversionOf(operation: ResourceOperation): {
  readonly consumed: Resources;
  readonly converted: Resources;
} {
  const resources = resourcesOf(operation);
  switch (operation.type) {
    case 'RESERVE':
      return { consumed: resources.map(withoutReservation), converted: resources };
    case 'UNRESERVE':
      return { consumed: resources, converted: resources.map(withoutReservation) };
    case 'CREATE':
      return { consumed: resources.map(withoutVolume), converted: resources };
    case 'DESTROY':
      return { consumed: resources, converted: resources.map(withoutVolume) };
  }
}

export function resourcesOf(operation: ResourceOperation): Resources {
  switch (operation.type) {
    case 'RESERVE':
      return operation.reserve.resources;
    case 'UNRESERVE':
      return operation.unreserve.resources;
    case 'CREATE':
      return operation.create.volumes;
    case 'DESTROY':
      return operation.destroy.volumes;
  }
}

export function withResources(operation: ResourceOperation, resources: Resources): ResourceOperation {
  switch (operation.type) {
    case 'RESERVE':
      return { ...operation, reserve: { resources } };
    case 'UNRESERVE':
      return { ...operation, unreserve: { resources } };
    case 'CREATE':
      return { ...operation, create: { volumes: resources } };
    case 'DESTROY':
      return { ...operation, destroy: { volumes: resources } };
  }
}

/** Returns the resources that result from the operation, or an error message if it cannot be applied. */
export function applyOperation(
  resources: Resources,
  operation: ResourceOperation,
): { readonly resources: Resources } | { readonly problem: string } {
  const { consumed, converted } = conversionOf(operation);
  if (!containsResources(resources, consumed)) {
    return { problem: `${formatResources(resources)} does not contain ${formatResources(consumed)}` };
  }
  return { resources: addResources(subtractResources(resources, consumed), converted) };
}

/** Applies an operation to an agent's total resources, which carry no `allocation_info`. */
export function applyToTotal(total: Resources, operation: ResourceOperation) {
  return applyOperation(total, withResources(operation, withoutAllocation(resourcesOf(operation))));
}

export function volumesAmong(resources: Resources): readonly (Resource & {
  readonly disk: { readonly persistence: { readonly id: string } };
})[] {
  return resources.flatMap((resource) => {
    const persistence = resource.disk?.persistence;
    return persistence === undefined ? [] : [{ ...resource, disk: { ...resource.disk, persistence } }];
  });
}
