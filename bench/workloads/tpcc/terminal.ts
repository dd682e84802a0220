/** The state of a TPC-C terminal, and the statements and draws that its five transactions share. */
import type { Field, Random, Result, Statement } from '../../workload.ts';
import { statements } from '../support.ts';
import { drawCustomer, drawLastName } from './draw.ts';
import type { Scale } from './scale.ts';

type Value = Field | number | undefined;

/** A statement with its parameters. */
export type Step = readonly [Statement, ...Value[]];

/** Executes independent statements, which share one round trip if the terminal pipelines them. */
export type Send = (...steps: readonly Step[]) => Promise<Result[]>;

export interface Terminal {
  readonly scale: Scale;
  readonly random: Random;
  /** The terminal's home warehouse. */
  readonly warehouse: number;
  /** The district that its Stock-Level transactions examine (clause 2.8.1.1). */
  readonly district: number;
  readonly hasItemCopies: boolean;
}

const SQL = statements('tpcc', {
  byName: `select c_id from customer where c_w_id = $1 and c_d_id = $2 and c_last = $3
    order by c_first`,
});

/** Returns the first row of a result. Throws if there is none, because the loaded data guarantees one. */
export function firstRow(result: Result | undefined, what: string): readonly Field[] {
  const row = result?.rows[0];
  if (row === undefined) throw new Error(`tpcc: the query for the ${what} returned no row`);
  return row;
}

export function drawDistrict({ scale, random }: Terminal): number {
  return random.between(1, scale.districtsPerWarehouse);
}

/** Draws a warehouse other than the home warehouse, unless there is only one. */
export function drawRemoteWarehouse({ scale, random, warehouse }: Terminal): number {
  if (scale.warehouses === 1) return warehouse;
  const other = random.between(1, scale.warehouses - 1);
  return other < warehouse ? other : other + 1;
}

/**
 * Begins a transaction for a customer of the district, and returns the customer's ID. The customer is entered by ID in
 * 40 % of the cases (clauses 2.5.1.2 and 2.6.1.2). Otherwise it is the middle one among those with a last name, ordered
 * by first name and rounding up (clause 2.5.2.2).
 */
export async function beginForCustomer(
  { scale: { customersPerDistrict }, random }: Terminal,
  send: Send,
  begin: Statement,
  district: readonly number[],
): Promise<Value> {
  if (random.between(1, 100) > 60) {
    const id = drawCustomer(random, customersPerDistrict);
    await send([begin]);
    return id;
  }
  const name = drawLastName(random, customersPerDistrict);
  const [, found] = await send([begin], [SQL.byName, ...district, name]);
  const rows = found?.rows ?? [];
  return firstRow({ rows: rows.slice(Math.ceil(rows.length / 2) - 1), tag: '' }, 'name')[0];
}
