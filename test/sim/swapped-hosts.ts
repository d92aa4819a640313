/** Exchanges what two hosts have in a map whose keys are `host:path`. */
export function swapHosts<T>(map: Map<string, T>, one: string, other: string): void {
  const entries = [...map];
  map.clear();
  for (const [key, value] of entries)
    map.set(
      key.replace(/^[^:]+/, (host) => (host === one ? other : host === other ? one : host)),
      value,
    );
}
