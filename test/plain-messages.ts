/** Returns `value` as it reads in JSON, where each message is its plain text. Matchers for strings then apply to it. */
export function withPlainMessages(value: object | null | undefined): unknown {
  return JSON.parse(JSON.stringify(value ?? null));
}
