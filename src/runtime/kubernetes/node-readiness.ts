import * as z from 'zod';

export const conditionsSchema = z.array(z.object({ type: z.string(), status: z.string() })).default([]);

/** Returns `True`, `False`, or `Unknown` once the kubelet has stopped reporting. */
export function readinessOf(conditions: z.infer<typeof conditionsSchema>): string | undefined {
  return conditions.find(({ type }) => type === 'Ready')?.status;
}
