/**
 * Measures the cost of a compiled expression per row, and the cost of preparing a statement: scanning its literals,
 * parsing and planning. Caveat: only one closure of each kind is compiled, so V8's inline caches see fewer shapes than
 * on a busy node.
 */
import { bench, describe } from 'vitest';
import { runToCompletion } from '../../base/work.ts';
import { parseExpression, parseStatements } from '../../sql/parser/parse.ts';
import { liftLiterals } from '../../sql/parser/literals.ts';
import { FOLD_CONTEXT } from '../../sql/compile/fold-context.ts';
import { Planner } from '../../sql/plan/planner.ts';
import type { PlannedStatement } from '../../sql/parser/planned-statement.ts';
import type { Datum } from '../../sql/types/datum.ts';
import { ACCOUNTS_TABLE, accountNumbers, accountRow, cycle } from './accounts.ts';

const planner = new Planner();
const rows = accountNumbers(1024).map(accountRow);

function condition(sql: string): (row: readonly Datum[]) => boolean {
  return planner.condition(ACCOUNTS_TABLE, parseExpression(sql), sql, FOLD_CONTEXT).holds;
}

describe('expression', () => {
  const conditions: readonly string[] = [
    'abalance > 0',
    'abalance + 5 > 10 and bid <> 3',
    'aid between 100 and 200000 or bid in (1, 3, 5, 7)',
    "case when abalance < 0 then 'debt' else 'fine' end = 'debt'",
    'abalance * 1.05 > 100.00',
    "filler like 'a%'",
    'abalance::bigint * 1000000 > 5000000000',
  ];
  for (const sql of conditions) {
    const holds = condition(sql);
    const nextRow = cycle(rows);
    bench(sql, () => {
      holds(nextRow());
    });
  }
});

describe('statement preparation', () => {
  const update = 'UPDATE pgbench_accounts SET abalance = abalance + $1 WHERE aid = $2;';
  const [parsed] = parseStatements(update);
  if (parsed === undefined) throw new Error('the parser returned no statement');
  const statement = parsed.statement as PlannedStatement;
  const nextText = cycle(
    accountNumbers(256).map(
      (aid) => `UPDATE pgbench_accounts SET abalance = abalance + ${aid % 99} WHERE aid = ${aid};`,
    ),
  );
  bench('extract the literals of an UPDATE', () => {
    liftLiterals(nextText());
  });
  bench('parse an UPDATE', () => {
    parseStatements(update);
  });
  bench('plan an UPDATE', () => {
    const planning = planner.plan({
      text: update,
      statement,
      parameterTypes: [undefined, undefined],
      catalog: {
        type: () => undefined,
        collation: () => undefined,
        relation: () => ACCOUNTS_TABLE,
        byId: () => ACCOUNTS_TABLE,
      },
      evalContext: FOLD_CONTEXT,
    });
    runToCompletion(planning);
  });
});
