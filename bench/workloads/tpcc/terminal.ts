/** The state of a TPC-C terminal, and the statements and draws that its five transactions share. */
import type { Field, Random, Result, Statement } from '../../workload.ts';
import { drawCustomer, drawLastName } from './draw.ts';
import type { Scale } from './scale.ts';

export type Call = readonly [Statement, readonly Field[]];

export interface Terminal {
  readonly scale: Scale;
  readonly random: Random;
  /**
   * The terminal's home warehouse. `district` is the district that its Stock-Level transactions examine (clause
   * 2.8.1.1).
   */
  readonly warehouse: number;
  readonly district: number;
  readonly isPipelined: boolean;
  readonly hasItemCopies: boolean;
}

export const BEGIN: Statement = { name: 'tpcc_begin', text: 'begin' };
export const BEGIN_READ_ONLY: Statement = { name: 'tpcc_begin_ro', text: 'begin read only' };
export const COMMIT: Statement = { name: 'tpcc_commit', text: 'commit' };
export const ROLLBACK: Statement = { name: 'tpcc_rollback', text: 'rollback' };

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
 * A customer as entered at the terminal: by ID in 40 % of the cases, and otherwise by last name (clauses 2.5.1.2 and
 * 2.6.1.2).
 */
export type CustomerSelector =
  | { readonly kind: 'number'; readonly id: number }
  | { readonly kind: 'name'; readonly last: string };

export function drawCustomerSelector({ scale, random }: Terminal): CustomerSelector {
  const { customersPerDistrict } = scale;
  if (random.between(1, 100) > 60) {
    return { kind: 'number', id: drawCustomer(random, customersPerDistrict) };
  }
  return { kind: 'name', last: drawLastName(random, customersPerDistrict) };
}

export const CUSTOMERS_BY_NAME: Statement = {
  name: 'tpcc_customers_by_name',
  text: `select c_id from customer where c_w_id = $1 and c_d_id = $2 and c_last = $3
         order by c_first`,
};

/**
 * Returns the ID of the middle customer among those with one last name, ordered by first name and rounding up (clause
 * 2.5.2.2).
 */
export function middleOf(result: Result | undefined): number {
  const rows = result?.rows ?? [];
  return Number(firstRow({ rows: rows.slice(Math.ceil(rows.length / 2) - 1), tag: '' }, 'name')[0]);
}
