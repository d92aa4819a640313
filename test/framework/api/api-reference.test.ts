import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PLAN_NAMES } from '../../../src/protocol/record/cluster-record.ts';
import { apiOf, FAR } from './api-fixture.ts';

const PAGE = readFileSync(new URL('../../../docs/reference/http-api.md', import.meta.url), 'utf8');
/** The scheduler mounts this route in front of the API, so `/` does not list it. */
const GATEWAY = 'GET /v1/recovery-source';

/** The requests in the first column of the page's tables. `…/x` stands for the row's first path with another end. */
function documented(): readonly string[] {
  return PAGE.split('\n## ').flatMap((section) => {
    const method = section.startsWith('Change') ? 'POST' : 'GET';
    return [...section.matchAll(/^\| (`\/.*?) \|/gm)].flatMap(([, cell = '']) => {
      const paths = [...cell.matchAll(/`([^`?]+)[^`]*`/g)].map(([, path = '']) => path);
      const parent = paths[0]?.replace(/\/[^/]*$/, '') ?? '';
      return paths.map((path) => `${method} ${path.replace('…', parent).replaceAll(/<\w+>/g, '*')}`);
    });
  });
}

test('docs/reference/http-api.md has every route, and no other', async () => {
  const { routes } = (await (await apiOf(null).request('/', {}, FAR)).json()) as {
    routes: { method: string; path: string }[];
  };
  const served = routes.map(({ method, path }) => `${method} ${path.replaceAll(/:\w+/g, '*')}`);
  expect(documented().toSorted()).toEqual([...served, GATEWAY].toSorted());
});

test('docs/reference/http-api.md names every plan', () => {
  expect(PAGE).toContain(`Names of the plans: ${PLAN_NAMES.map((name) => `\`${name}\``).join(', ')}.`);
});
