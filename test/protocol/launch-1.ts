import * as z from 'zod';

const port = z.number().int().min(1).max(65535);
const volume = z.strictObject({ path: z.string().min(1), id: z.string().min(1) });

/** A frozen copy of the launch that a supervisor of release 0.9 accepts. A member keeps that one until its update. */
export const launchOf1 = z.strictObject({
  protocol: z.literal(1),
  framework: z.string().min(1),
  cluster: z.string().min(1),
  slot: z.string(),
  seat: z.string().min(1),
  task: z.string().min(1),
  schedulerKey: z.string().min(1),
  volume,
  wal: volume.optional(),
  storage: z.literal('sandbox').optional(),
  host: z.string().min(1),
  ports: z.strictObject({ peer: port, client: port, supervisor: port }),
  etcdBinary: z.string().min(1),
  etcd: z.strictObject({
    heartbeatIntervalMs: z.number(),
    electionTimeoutMs: z.number(),
    quotaBytes: z.number(),
    snapshotCount: z.number(),
  }),
});
