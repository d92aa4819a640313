import * as z from 'zod';

/* Schemas for scheduler calls. As in Mesos, unknown fields are ignored and fields of the wrong type are rejected. */

export const value = z.looseObject({ value: z.string() });
const labels = z.looseObject({
  labels: z.array(z.looseObject({ key: z.string(), value: z.string().optional() })).default([]),
});
const resource = z.looseObject({
  name: z.string(),
  type: z.enum(['SCALAR', 'RANGES']),
  scalar: z.looseObject({ value: z.number() }).optional(),
  ranges: z
    .looseObject({ range: z.array(z.looseObject({ begin: z.number(), end: z.number() })).default([]) })
    .optional(),
  allocation_info: z.looseObject({ role: z.string() }).optional(),
  reservations: z
    .array(
      z.looseObject({
        type: z.enum(['STATIC', 'DYNAMIC']),
        role: z.string(),
        principal: z.string().optional(),
        labels: labels.optional(),
      }),
    )
    .optional(),
  disk: z
    .looseObject({
      persistence: z.looseObject({ id: z.string(), principal: z.string().optional() }).optional(),
      volume: z
        .looseObject({
          mode: z.enum(['RW', 'RO']),
          container_path: z.string(),
          host_path: z.string().optional(),
        })
        .optional(),
      source: z
        .looseObject({
          type: z.string(),
          mount: z.looseObject({ root: z.string().optional() }).optional(),
        })
        .optional(),
    })
    .optional(),
});
const command = z.looseObject({
  shell: z.boolean().optional(),
  value: z.string().optional(),
  arguments: z.array(z.string()).optional(),
  user: z.string().optional(),
  uris: z
    .array(
      z.looseObject({
        value: z.string(),
        executable: z.boolean().optional(),
        extract: z.boolean().optional(),
        cache: z.boolean().optional(),
        output_file: z.string().optional(),
      }),
    )
    .optional(),
  environment: z
    .looseObject({
      variables: z.array(z.looseObject({ name: z.string(), value: z.string().optional() })).default([]),
    })
    .optional(),
});
const killPolicy = z.looseObject({
  grace_period: z.looseObject({ nanoseconds: z.number() }).optional(),
});
const seconds = z.number().min(0).optional();
const healthCheck = z.looseObject({
  type: z.enum(['TCP', 'HTTP', 'COMMAND']),
  tcp: z.looseObject({ port: z.number() }).optional(),
  delay_seconds: seconds,
  interval_seconds: seconds,
  timeout_seconds: seconds,
  consecutive_failures: seconds,
  grace_period_seconds: seconds,
});
const check = z.looseObject({
  type: z.enum(['TCP', 'HTTP', 'COMMAND']),
  tcp: z.looseObject({ port: z.number() }).optional(),
  delay_seconds: seconds,
  interval_seconds: seconds,
  timeout_seconds: seconds,
});
const container = z.looseObject({
  type: z.enum(['MESOS', 'DOCKER']),
  volumes: z
    .array(
      z.looseObject({
        mode: z.enum(['RW', 'RO']),
        container_path: z.string(),
        source: z
          .looseObject({
            type: z.string(),
            sandbox_path: z.looseObject({ type: z.enum(['PARENT', 'SELF']), path: z.string() }).optional(),
          })
          .optional(),
      }),
    )
    .optional(),
  network_infos: z.array(z.unknown()).optional(),
});
const task = z.looseObject({
  name: z.string(),
  task_id: value,
  agent_id: value,
  resources: z.array(resource).default([]),
  command: command.optional(),
  health_check: healthCheck.optional(),
  check: check.optional(),
  container: container.optional(),
  kill_policy: killPolicy.optional(),
  labels: labels.optional(),
});
const resources = z.array(resource).default([]);
const operation = z.discriminatedUnion('type', [
  z.looseObject({
    type: z.literal('RESERVE'),
    id: value.optional(),
    reserve: z.looseObject({ resources }),
  }),
  z.looseObject({
    type: z.literal('UNRESERVE'),
    id: value.optional(),
    unreserve: z.looseObject({ resources }),
  }),
  z.looseObject({
    type: z.literal('CREATE'),
    id: value.optional(),
    create: z.looseObject({ volumes: resources }),
  }),
  z.looseObject({
    type: z.literal('DESTROY'),
    id: value.optional(),
    destroy: z.looseObject({ volumes: resources }),
  }),
  z.looseObject({
    type: z.literal('LAUNCH'),
    launch: z.looseObject({ task_infos: z.array(task).default([]) }),
  }),
  z.looseObject({
    type: z.literal('LAUNCH_GROUP'),
    launch_group: z.looseObject({
      executor: z.looseObject({
        type: z.enum(['DEFAULT', 'CUSTOM']).optional(),
        executor_id: value,
        framework_id: value.optional(),
        resources,
        container: container.optional(),
      }),
      task_group: z.looseObject({ tasks: z.array(task).default([]) }),
    }),
  }),
]);
const filters = z.looseObject({ refuse_seconds: z.number().optional() }).optional();
const roles = z.looseObject({ roles: z.array(z.string()).optional() });
const frameworkInfo = z.looseObject({
  user: z.string(),
  name: z.string(),
  id: value.optional(),
  roles: z.array(z.string()).default([]),
  principal: z.string().optional(),
  failover_timeout: z.number().optional(),
  checkpoint: z.boolean().optional(),
  webui_url: z.string().optional(),
  hostname: z.string().optional(),
  capabilities: z.array(z.looseObject({ type: z.string() })).optional(),
  labels: labels.optional(),
});
const suppressed = z.array(z.string()).default([]);

/** For each call type, the name and schema of the field that holds the body. `null` if the call has no body. */
export const BODIES = {
  SUBSCRIBE: {
    field: 'subscribe',
    schema: z.looseObject({ framework_info: frameworkInfo, suppressed_roles: suppressed }),
  },
  TEARDOWN: null,
  ACCEPT: {
    field: 'accept',
    schema: z.looseObject({
      offer_ids: z.array(value).default([]),
      operations: z.array(operation).default([]),
      filters,
    }),
  },
  DECLINE: {
    field: 'decline',
    schema: z.looseObject({ offer_ids: z.array(value).default([]), filters }),
  },
  ACCEPT_INVERSE_OFFERS: {
    field: 'accept_inverse_offers',
    schema: z.looseObject({ inverse_offer_ids: z.array(value).default([]), filters }),
  },
  DECLINE_INVERSE_OFFERS: {
    field: 'decline_inverse_offers',
    schema: z.looseObject({ inverse_offer_ids: z.array(value).default([]), filters }),
  },
  REVIVE: { field: 'revive', schema: roles, optional: true },
  SUPPRESS: { field: 'suppress', schema: roles, optional: true },
  KILL: {
    field: 'kill',
    schema: z.looseObject({
      task_id: value,
      agent_id: value.optional(),
      kill_policy: killPolicy.optional(),
    }),
  },
  ACKNOWLEDGE: {
    field: 'acknowledge',
    schema: z.looseObject({ agent_id: value, task_id: value, uuid: z.string() }),
  },
  ACKNOWLEDGE_OPERATION_STATUS: {
    field: 'acknowledge_operation_status',
    schema: z.looseObject({ agent_id: value.optional(), uuid: z.string(), operation_id: value }),
  },
  RECONCILE: {
    field: 'reconcile',
    schema: z.looseObject({
      tasks: z.array(z.looseObject({ task_id: value, agent_id: value.optional() })).default([]),
    }),
  },
  RECONCILE_OPERATIONS: {
    field: 'reconcile_operations',
    schema: z.looseObject({
      operations: z.array(z.looseObject({ operation_id: value, agent_id: value.optional() })).default([]),
    }),
  },
  UPDATE_FRAMEWORK: {
    field: 'update_framework',
    schema: z.looseObject({ framework_info: frameworkInfo, suppressed_roles: suppressed }),
  },
} as const;
