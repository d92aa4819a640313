/** What an operator types to do without backups, or without their key (rule D1). A path of this name is `./none`. */
export const NONE = 'none';

const DECLINABLE = ['archive', 'archiveKeyFile', 'archiveCopy'] as const;
export type Declinable = (typeof DECLINABLE)[number];

export interface Declined {
  /** The options that were typed as `none`. Their value is `null`, like that of an absent one. */
  readonly declined: readonly Declinable[];
}

export const isDeclined = (key: string, value: unknown): boolean =>
  value === NONE && DECLINABLE.some((one) => one === key);

/** Replaces each `none` with `null`, so that nothing takes it for a path. */
export function withDeclined<Values extends Partial<Record<Declinable, unknown>>>(
  values: Values,
): Values & Declined {
  const declined = DECLINABLE.filter((key) => values[key] === NONE);
  return { ...values, ...Object.fromEntries(declined.map((key) => [key, null])), declined };
}
