/** Seed corpus for the parser fuzzers: valid input, taken from the golden SQL scripts, that the fuzzers mutate. */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../support/project-root.ts';
import { queryMessagesOf } from '../../support/sql-golden.ts';

const DIR = path.join(ROOT, 'test/golden/sql');
/** Matches statements that would wait for the client, end its session, or remove the statement timeout. */
export const UNSUITABLE = /stdin|_timeout|pg_terminate_backend/i;

/** The statements of each script. */
export const SCRIPTS: readonly (readonly string[])[] = readdirSync(DIR)
  .filter((name) => name.endsWith('.txt'))
  .sort()
  .map((name) => queryMessagesOf(readFileSync(path.join(DIR, name), 'utf8')))
  .map((statements) => statements.filter((text) => !UNSUITABLE.test(text)))
  .filter((statements) => statements.length > 0);

export const STATEMENTS: readonly string[] = SCRIPTS.flat();

/** The literals that the scripts cast to each type, by the name of the type. */
export const LITERALS: ReadonlyMap<string, readonly string[]> = findLiterals();

function findLiterals(): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const text of STATEMENTS) {
    for (const [, literal = '', type] of text.matchAll(/'((?:[^']|'')*)'(?:::(\w+(?:\[\])?))?/g)) {
      if (type === undefined) continue;
      found.getOrInsert(type, []).push(literal.replaceAll("''", "'"));
    }
  }
  return found;
}

export const JSON_PATHS: readonly string[] = STATEMENTS.flatMap((text) =>
  Array.from(text.matchAll(/'((?:strict |lax )?\$[^'$][^']*)'/g), ([, jsonPath = '']) => jsonPath),
);
