/** Fuzzers for SQL text, the input functions of types, and JSON paths. */
import { sqlJsonStory } from '../stories/sql-json.ts';
import { Dice } from '../stories/story.ts';
import { JSON_PATHS, LITERALS, SCRIPTS, STATEMENTS, UNSUITABLE } from './corpus.ts';
import { mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';
import { orRefused, withServer } from './target.ts';

const STATEMENTS_MAX = 150;
const VALUES_PER_ROUND = 300;

/**
 * Runs part of a golden script. Mutated copies of each statement run just before the original, so that the names in
 * them resolve.
 */
export const sql: Target = (random, attempt) =>
  withServer(async ({ limited: client }) => {
    const script = pick(random, SCRIPTS);
    const first = random.int(0, Math.max(0, script.length - STATEMENTS_MAX));
    for (const [i, original] of script.slice(0, first + STATEMENTS_MAX).entries()) {
      if (i < first && /^(?:select|explain)\b/i.test(original)) continue;
      const changed = Array.from({ length: i < first ? 0 : 2 }, () =>
        mutateText(random, original, pick(random, [script, STATEMENTS])),
      );
      for (const text of [...changed, original]) {
        if (UNSUITABLE.test(text) || !client.isOpen) continue;
        await attempt(text, async () => {
          if ((await orRefused(client.query(text))) === undefined) await client.query('ROLLBACK');
        });
      }
    }
  });

/** Checks that a value that a type accepts also prints as text that the type accepts. */
export const types: Target = (random, attempt) =>
  withServer(async ({ owner, limited }) => {
    await owner.query('CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE EXTENSION vector');
    await owner.query('CREATE EXTENSION ltree; CREATE EXTENSION intarray; CREATE EXTENSION cube');
    const { rows } = await owner.execute(
      'SELECT name FROM unnest($1::text[]) name WHERE to_regtype(name) IS NOT NULL',
      [`{${[...LITERALS.keys()].filter((name) => !/^(?:reg|record)/.test(name)).join(',')}}`],
    );
    for (let i = 0; i < VALUES_PER_ROUND; i++) {
      const type = pick(random, rows)[0] ?? '';
      const literals = LITERALS.get(type) ?? [];
      const text = mutateText(random, pick(random, literals), literals);
      await attempt(`${type} ${text}`, async () => {
        const result = await orRefused(limited.execute(`SELECT $1::${type}`, [text]));
        const printed = result?.rows[0]?.[0];
        if (printed !== undefined) await owner.execute(`SELECT $1::${type}`, [printed]);
      });
    }
  });

export const sqlJson: Target = (random, attempt) =>
  withServer(async ({ limited: client }) => {
    const { setup, statements } = sqlJsonStory(new Dice(random));
    for (const text of setup) await client.query(text);
    for (const original of statements) {
      const text = mutateText(random, original, statements);
      await attempt(text, async () => {
        await orRefused(client.query(text));
      });
    }
  });

const DOCUMENTS = [
  '{"a": {"b": [1, 2.5, null, "x"]}, "x": "2024-01-31", "y": true}',
  '[0, -1e20, "abc", [[], {}], {"a": 1}]',
  '"12:30:00+01"',
  '7',
];

export const jsonPath: Target = (random, attempt) =>
  withServer(async ({ owner, limited }) => {
    for (let i = 0; i < VALUES_PER_ROUND; i++) {
      const text = mutateText(random, pick(random, JSON_PATHS), JSON_PATHS);
      const document = pick(random, DOCUMENTS);
      await attempt(`${text} on ${document}`, async () => {
        const parsed = await orRefused(limited.execute('SELECT $1::jsonpath', [text]));
        const printed = parsed?.rows[0]?.[0];
        if (printed === undefined) return;
        await owner.execute('SELECT $1::jsonpath', [printed]);
        const query = `SELECT jsonb_path_query_array($1, $2, '{"x": 1}')`;
        await orRefused(limited.execute(query, [document, text]));
      });
    }
  });

const LOCALES = [
  'und-u-ks-level2-kn',
  'de_AT@collation=phonebook;colStrength=primary',
  'en-u-kr-grek-latn-ka-shifted-kv-symbol',
  'ko-u-co-search',
  'sr_RS.UTF-8@latin',
];

export const locales: Target = (random, attempt) =>
  withServer(async ({ owner }) => {
    for (let i = 0; i < VALUES_PER_ROUND; i++) {
      const text = mutateText(random, pick(random, LOCALES), LOCALES).replace(/['\0]/g, '');
      const provider = pick(random, ['icu', 'icu, deterministic = false', 'libc']);
      const create = `CREATE COLLATION c${i} (locale = '${text}', provider = ${provider})`;
      await attempt(create, async () => {
        if ((await orRefused(owner.query(create))) === undefined) return;
        await owner.query(
          `SELECT initcap(w COLLATE c${i}) FROM unnest('{a 1,Ä2,я}'::text[]) w GROUP BY 1 ORDER BY 1`,
        );
      });
    }
  });
