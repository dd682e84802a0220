/** The history of the `predicates` workload, and its check against the model of the tables. */
import type { Prefix, TimedTxn } from '../../serial-order.ts';
import { searchSerialOrder } from '../../serial-order.ts';
import type { ModelTxn, Statement } from './statements.ts';
import type { Tables } from './tables.ts';
import { INITIAL } from './tables.ts';

export interface Observation {
  readonly statement: Statement;
  /** Undefined if the client got no response that must match the model. */
  readonly response: string | undefined;
  /** The value that the statement drew from the sequence, if any. */
  drawn: number;
}

export interface ObservedTxn extends TimedTxn {
  readonly observations: readonly Observation[];
}

const PREFIXES_MAX = 200_000;

/** Returns a description of the violation, or undefined if the history is strictly serializable. */
export async function findViolation(history: readonly ObservedTxn[]): Promise<string | undefined> {
  const model = { initial: INITIAL, run, keyOf: rowsOf };
  const failed = await searchSerialOrder(history, model, PREFIXES_MAX);
  return failed && `${failed.reason}. ${describe(failed.longest)}`;
}

/** Returns the tables after the transaction, or undefined if a response differs from the model's. */
function run({ observations, hasEffect }: ObservedTxn, tables: Tables): Tables | undefined {
  const txn: ModelTxn = { tables };
  for (const { statement, response, drawn } of observations) {
    const expected = statement.run(txn, drawn);
    if (response !== undefined && response !== expected) return undefined;
  }
  return hasEffect ? txn.tables : tables;
}

function rowsOf({ teams, tasks }: Tables): string {
  return [...teams, ...tasks].map((row) => `(${Object.values(row).map(String).join()})`).join(' ');
}

function describe({ state: tables, candidates }: Prefix<ObservedTxn, Tables>): string {
  const lines = candidates.flatMap(({ begin, end, hasEffect, observations }) => {
    const txn: ModelTxn = { tables };
    return [
      `transaction from ${begin} to ${end}${hasEffect ? '' : ', without effects'}:`,
      ...observations.map(({ statement, response, drawn }) => {
        const expected = statement.run(txn, drawn);
        const difference = (response ?? expected) === expected ? '' : `, but expected ${expected}`;
        return `  ${statement.sql.replace(/[{}]/g, '')} -> ${response ?? 'unknown'}${difference}`;
      }),
    ];
  });
  return `The longest order ends with the teams and tasks ${rowsOf(tables)}, and one of these must follow:\n${lines.join('\n')}`;
}
