import * as z from 'zod';

const texts = z.record(z.string(), z.string());
const check = { path: z.string(), intervalSeconds: z.int(), timeoutSeconds: z.int() };

/** The part of Marathon's app definition that the package uses. */
export const marathonApp = z.strictObject({
  id: z.string(),
  args: z.array(z.string()),
  user: z.string(),
  cpus: z.number(),
  mem: z.number(),
  instances: z.int(),
  constraints: z.array(z.array(z.string())),
  upgradeStrategy: z.strictObject({ minimumHealthCapacity: z.number(), maximumOverCapacity: z.number() }),
  taskKillGracePeriodSeconds: z.int(),
  networks: z.array(z.strictObject({ mode: z.literal('host') })),
  portDefinitions: z.tuple([
    z.strictObject({ name: z.string(), port: z.int(), protocol: z.literal('tcp'), labels: texts }),
  ]),
  labels: texts,
  healthChecks: z.tuple([
    z.strictObject({
      ...check,
      protocol: z.literal('MESOS_HTTP'),
      portIndex: z.int(),
      gracePeriodSeconds: z.int(),
      maxConsecutiveFailures: z.int(),
    }),
  ]),
  readinessChecks: z.tuple([
    z.strictObject({
      ...check,
      name: z.string(),
      protocol: z.literal('HTTP'),
      portName: z.string(),
      httpStatusCodesForReady: z.array(z.int()),
    }),
  ]),
  env: texts,
  secrets: z.record(z.string(), z.strictObject({ source: z.string().min(1) })),
  container: z.strictObject({
    type: z.literal('MESOS'),
    docker: z.strictObject({ image: z.string().min(1) }),
    volumes: z.array(
      z.union([
        z.strictObject({ containerPath: z.string(), secret: z.string() }),
        z.strictObject({ containerPath: z.string(), hostPath: z.string(), mode: z.enum(['RO', 'RW']) }),
      ]),
    ),
  }),
});

export type MarathonApp = z.infer<typeof marathonApp>;
