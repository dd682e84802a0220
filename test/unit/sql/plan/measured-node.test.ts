/** Tests the times that EXPLAIN ANALYZE reports. */
import { expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { Frame } from '../../../../sql/plan/frame.ts';
import type { Batch, Operator } from '../../../../sql/exec/operator.ts';
import { explained } from '../../../../sql/plan/explain/explained.ts';
import { measured } from '../../../../sql/plan/explain/measured-node.ts';
import type { PlanNode } from '../../../../sql/plan/plan-node.ts';
import { Meter, Usage } from '../../../../base/meter.ts';

let nowMs = 0;
const clock = { monotonicMs: (): number => nowMs };

/** An operator that returns two batches of two rows, taking 3 ms for each, and then takes 1 ms to report its end. */
class Slow implements Operator {
  #left = 2;

  *next(): Steps<Batch | undefined> {
    nowMs += this.#left > 0 ? 3 : 1;
    return this.#left-- > 0 ? [[1], [2]] : undefined;
  }

  close(): void {
    this.#left = 0;
  }
}

it('reports the time per loop, to the first row and in total', () => {
  const node: PlanNode = {
    title: 'Scan on t',
    details: [],
    children: [],
    columns: [],
    rows: 1,
    isOrdered: false,
    open: () => new Slow(),
  };
  const meter = new Meter();
  const plan = measured(node, { clock, meter });
  for (let loop = 0; loop < 2; loop++) {
    const operator = plan.open({ execution: {} } as Frame);
    while (run(operator.next()) !== undefined);
    operator.close();
  }
  const analysis = { planningMs: 0.5, executionMs: 15, rows: 8, meter, usage: new Usage() };
  expect(explained(plan, { format: 'text', route: 'block', analysis })).toEqual([
    'Scan on t (actual time=3.000..7.000 rows=4 loops=2)',
    '',
    'Route: block',
    'Planning Time: 0.500 ms',
    'Execution Time: 15.000 ms',
  ]);
});
