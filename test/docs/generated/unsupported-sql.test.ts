/** Generates docs/reference/unsupported-sql.md from the errors that its examples get. */
import { expect, it } from 'vitest';
import { must } from '../../../base/assert.ts';
import { startLocalServer } from '../../support/local-server.ts';
import type { Entry, Failure } from '../unsupported-sql.ts';
import { ENTRIES, SECTIONS, SHARED_OBJECTS, failuresOf } from '../unsupported-sql.ts';
import { codeBlock, expectPage, prose, table } from './page.ts';

function rowOf({ feature, statements }: Entry, { error }: Failure): string[] {
  const example = statements.map((statement) => `\`${statement}\``).join('<br>');
  const message = `\`${error.code}\` ${error.message}. ${error.hint ?? ''}`;
  return [feature, example, message.trim()];
}

it('docs/reference/unsupported-sql.md is up to date', async () => {
  const server = await startLocalServer({ databases: ['postgres'] });
  const failures = await failuresOf(server.port, ENTRIES).finally(() => server.close());
  const wrong = ENTRIES.flatMap((entry) => {
    const failure = failures.get(entry);
    if (failure === undefined) return `${entry.feature}: is supported`;
    const isRefusal =
      failure.statement === entry.statements.at(-1) && failure.error.code !== 'XX000';
    return isRefusal ? [] : `${entry.feature}: ${failure.statement} ${failure.error.message}`;
  });
  expect(wrong).toEqual([]);

  await expectPage('unsupported-sql.md', {
    title: 'Unsupported SQL',
    source: '`test/docs/unsupported.sql`',
    blocks: [
      prose(`This page lists SQL that PostgreSQL runs and Quorate refuses. Tests run every example on both, and the last
        column has Quorate's error for its last statement. [Differences from PostgreSQL](differences-from-postgresql.md)
        describes SQL that behaves differently, and [Limits](limits.md) has the fixed sizes. To find the features that your
        own schema needs, run [\`quorate migrate --check\`](../guide/migrating.md#check).`),
      'The examples use these objects:',
      codeBlock('sql', SHARED_OBJECTS),
      ...SECTIONS.flatMap(({ title, entries }) => [
        `## ${title}`,
        table(
          ['feature', 'example', 'error'],
          entries.map((entry) => rowOf(entry, must(failures.get(entry)))),
        ),
      ]),
    ],
  });
});
