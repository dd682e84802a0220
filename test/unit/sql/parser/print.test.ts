/** Checks that the queries of the golden scripts, once deparsed, parse back to the same tree. */
import fs from 'node:fs';
import { describe, expect, it } from 'vitest';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { Query } from '../../../../sql/parser/ast/ast.ts';
import { parseStatements } from '../../../../sql/parser/parse.ts';
import { printQuery } from '../../../../sql/parser/print/print.ts';

const SCRIPTS = [
  'parser/queries',
  'parser/expressions',
  'sql/joins',
  'sql/row-locks',
  'sql/rows',
  'sql/query-levels',
  'sql/select',
  'sql/set-functions',
  'sql/subqueries',
  'sql/with',
];
/** Matches the errors for constructs that are never stored in the catalog, because the binder rejects them first. */
const NOT_PRINTED = /window function|data-modifying statements/;

function queriesOf(line: string): readonly Query[] {
  const [, sql] = /^\S*> (.*)$/.exec(line) ?? [];
  if (sql === undefined) return [];
  try {
    const statements = parseStatements(sql).map(({ statement }) => statement);
    return statements.filter((statement) => statement.kind === 'query');
  } catch (error) {
    if (error instanceof SqlError) return [];
    throw error;
  }
}

function printed(query: Query): string | undefined {
  try {
    return printQuery(query);
  } catch (error) {
    if (error instanceof SqlError && NOT_PRINTED.test(error.message)) return undefined;
    throw error;
  }
}

function unplaced(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (key, field: unknown) => (key === 'position' ? undefined : field)),
  );
}

describe('deparsed queries', () => {
  it('parse back to the same tree', () => {
    const lines = SCRIPTS.flatMap((script) =>
      fs.readFileSync(`test/golden/${script}.txt`, 'utf8').split('\n'),
    );
    let count = 0;
    for (const query of lines.flatMap(queriesOf)) {
      const text = printed(query);
      if (text === undefined) continue;
      const [again] = parseStatements(text);
      expect(unplaced(again?.statement), text).toEqual(unplaced(query));
      count++;
    }
    expect(count).toBeGreaterThan(500);
  });
});
