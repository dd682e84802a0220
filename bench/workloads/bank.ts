/**
 * Bank transfers between accounts in several ranges. A configurable share of the transfers spans two ranges with
 * leaders on different nodes. This measures the extra cost of a cross-range transaction.
 *
 * Accounts are locked in ID order, so transfers do not deadlock. Caveat: with few rows, clients contend for accounts
 * and the result mostly reflects lock waits.
 *
 * The check verifies that the total balance is unchanged. If no transfer had an unknown outcome, each account must also
 * match the acknowledged transfers exactly.
 */
import { integer } from '../flags/common-flags.ts';
import type { Call, Session, Workload } from '../workload.ts';
import type { Values } from './definition.ts';
import { choice, define } from './definition.ts';
import { spreadTable } from './ranges.ts';
import {
  BEGIN,
  COMMIT,
  ExpectedSum,
  Violations,
  allRows,
  clientsRunning,
  numbered,
  recreateTable,
  sendAll,
} from './support.ts';

const TABLE = 'bench_bank';
const START = 1000;
const AMOUNT_MAX = 100;

const ADD = { name: 'bank_add', text: `UPDATE ${TABLE} SET balance = balance + $2 WHERE id = $1` };

const PARAMETERS = {
  rows: integer('number of accounts', 30_000, 4, 10_000_000),
  ranges: integer('number of ranges; their leaders are assigned round-robin', 3, 1, 100),
  cross: integer('percent of transfers across two ranges', 50, 0, 100),
  trips: choice('one round trip for each statement, or one for all four', 'each', 'one'),
};

export const bank = define({
  name: 'bank',
  summary: 'Transfers between two accounts. Some transfers span ranges with different leaders.',
  parameters: PARAMETERS,
  make: bankOf,
});

function bankOf(shape: Values<typeof PARAMETERS>): Workload {
  const { rows } = shape;
  // Each range has at least two accounts. With one range, no transfer crosses ranges.
  const ranges = Math.min(shape.ranges, rows >> 1);
  const cross = ranges === 1 ? 0 : shape.cross;
  const startOf = (range: number): number => Math.floor((range * rows) / ranges);
  const violations = new Violations();
  /** Expected balance of each account, according to the acknowledged transfers. */
  const balances = new Array<number>(rows).fill(START);
  const transfers = new ExpectedSum();

  const load = async (session: Session): Promise<void> => {
    const lines = numbered(0, rows, (id) => `${id}\t${START}`);
    await recreateTable(session, TABLE, 'id integer PRIMARY KEY, balance bigint NOT NULL', lines);
    const splits = Array.from({ length: ranges - 1 }, (_, i) => startOf(i + 1));
    await spreadTable(session, TABLE, splits);
  };

  const client = clientsRunning(async (session, random) => {
    const isCross = random.between(1, 100) <= cross;
    const first = random.between(0, ranges - 1);
    const second = isCross ? (first + random.between(1, ranges - 1)) % ranges : first;
    const from = random.between(startOf(first), startOf(first + 1) - 1);
    let to = random.between(startOf(second), startOf(second + 1) - 1);
    if (to === from) to = from > startOf(first) ? from - 1 : from + 1;
    const amount = random.between(1, AMOUNT_MAX);
    const debit: Call = [ADD, [String(from), String(-amount)]];
    const credit: Call = [ADD, [String(to), String(amount)]];
    const adds = from < to ? [debit, credit] : [credit, debit];
    const calls: Call[] = [[BEGIN, []], ...adds, [COMMIT, []]];
    const results = await transfers.add(1, () => sendAll(session, shape.trips === 'one', calls));
    const tags = results.map(({ tag }) => tag).join(', ');
    violations.expectTag({ tag: tags }, 'BEGIN, UPDATE 1, UPDATE 1, COMMIT');
    balances[from] = (balances[from] ?? 0) - amount;
    balances[to] = (balances[to] ?? 0) + amount;
    return isCross ? 'across ranges' : 'one range';
  });

  const check = async (session: Session): Promise<readonly string[]> => {
    const found = new Violations();
    let count = 0;
    let sum = 0;
    for await (const [id, balance] of allRows(session, TABLE, ['id', 'balance'])) {
      count++;
      sum += Number(balance);
      const expected = balances[Number(id)];
      if (transfers.unknown === 0 && Number(balance) !== expected)
        found.add(`account ${id} has ${balance} instead of ${expected}`);
    }
    if (count !== rows) found.add(`there are ${count} accounts instead of ${rows}`);
    if (sum !== rows * START) found.add(`the balances add up to ${sum} instead of ${rows * START}`);
    return [...violations.list, ...found.list];
  };

  return { name: 'bank', load, client, check };
}
