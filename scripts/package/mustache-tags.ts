/** Inserts a value. Cosmos has already escaped it for JSON, and triple braces prevent HTML escaping. */
export function value(key: string): string {
  return `{{{${key}}}}`;
}

/** Includes `text` if the key is set. Renderers disagree about 0, so the key must never have that value. */
export function when(key: string, text: string): string {
  return `{{#${key}}}${text}{{/${key}}}`;
}

export function unless(key: string, text: string): string {
  return text === '' ? '' : `{{^${key}}}${text}{{/${key}}}`;
}

export function valueOr(key: string, fallback: string): string {
  return value(key) + unless(key, fallback);
}

/** An element of a JSON array or object that exists only if the key is set. */
export interface OptionalItem {
  readonly key: string;
  readonly json: string;
}

/** Returns the template lines for a list of optional items. An item gets a comma only if another item follows. */
export function optionalItems(items: readonly OptionalItem[]): readonly string[] {
  return items.flatMap(({ key, json }, index) => {
    const comma = items
      .slice(index + 1)
      .reduceRight((rest, later) => when(later.key, ',') + unless(later.key, rest), '');
    return [`{{#${key}}}`, json, ...(comma === '' ? [] : [comma]), `{{/${key}}}`];
  });
}
