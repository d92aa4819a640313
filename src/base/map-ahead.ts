/** Maps `items` in order, working on up to `countMax` of them at once. */
export async function* mapAhead<Item, Result>(
  items: AsyncIterable<Item> | Iterable<Item>,
  countMax: number,
  work: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, void, undefined> {
  const running: Promise<Result>[] = [];
  for await (const item of items) {
    const result = work(item);
    // A failure is thrown when its turn comes.
    result.catch(() => undefined);
    running.push(result);
    for (const first of running.splice(0, running.length - countMax + 1)) yield await first;
  }
  for (const result of running) yield await result;
}
