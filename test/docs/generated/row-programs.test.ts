/** Generates docs/reference/row-programs.md. */
import { it } from 'vitest';
import { INELIGIBLE } from '../../../sql/plan/programs/eligibility.ts';
import { expectPage, list, prose } from './page.ts';

it('docs/reference/row-programs.md is up to date', async () => {
  await expectPage('row-programs.md', {
    title: 'Statements without a row program',
    source: '`sql/plan/programs/eligibility.ts`',
    blocks: [
      prose(`A statement needs a row program to take one of the fastest [routes](query-performance.md#routes). If it has
        none, \`EXPLAIN\` prints one of these reasons after \`No Row Program\`. It omits the first reason for a query.`),
      list(Object.values(INELIGIBLE)),
    ],
  });
});
