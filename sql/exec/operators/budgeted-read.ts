/** Reads an operator to its end, unless that costs too much. No row is returned until the attempt has succeeded. */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { ExecPorts, Operator } from '../operator.ts';
import { DeferredOperator } from './deferred-operator.ts';
import { EXHAUSTED } from './first-rows-operator.ts';
import { RowsOperator } from './row-operators.ts';

interface Attempt {
  /** Runs under a `CostBudget`. */
  readonly input: Operator;
  /** Replaces the input if it exceeds that budget or `work_mem`. */
  instead(): Operator;
  /** Recognizes further errors after which the input is replaced. */
  readonly isAvoidable?: (error: unknown) => boolean;
}

export function budgetedRead(attempt: Attempt, ports: ExecPorts): Operator {
  const memory = new MemoryBudget('join', ports);
  const close = (): void => {
    attempt.input.close();
    memory.reset();
  };
  return new DeferredOperator(() => chosen(attempt, memory), ports, { close });
}

function* chosen(attempt: Attempt, memory: MemoryBudget): Steps<Operator> {
  const rows: Row[] = [];
  try {
    for (;;) {
      const batch = yield* attempt.input.next();
      if (batch === undefined) return new RowsOperator(rows);
      if (!memory.tryAddRows(batch)) break;
      for (const row of batch) rows.push(row);
    }
  } catch (error) {
    if (error !== EXHAUSTED && attempt.isAvoidable?.(error) !== true) throw error;
  }
  attempt.input.close();
  memory.reset();
  return attempt.instead();
}
