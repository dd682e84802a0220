/**
 * Finds out how expressions use a routine's variables. An array of which they read only elements or bounds cannot
 * become part of a result, a row or a read filter. Its variable may therefore still modify it in place afterward.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, operandsOf, relsIn, scalarsOf } from '../algebra/walk.ts';

/** The calls that read a part of their first argument. They ignore elements that are appended in place later. */
const PART_READS = /^(subscript|slice .*|array_(length|lower|upper|n?dims)|cardinality)$/;

export class ArrayUses {
  /** The slots whose whole value is used. */
  readonly whole = new Set<number>();
  readonly #partial = new Set<number>();

  readsOnlyParts(slot: number): boolean {
    return this.#partial.has(slot) && !this.whole.has(slot);
  }

  addStatement(statement: Rel): void {
    for (const rel of relsIn(statement))
      for (const scalar of rel.kind === 'values' ? rel.rows.flat() : scalarsOf(rel))
        this.add(scalar);
  }

  add(scalar: Scalar): void {
    if (scalar.kind === 'parameter') this.whole.add(scalar.index);
    const operands = scalar.kind === 'in' ? [scalar.operand, ...scalar.items] : operandsOf(scalar);
    for (const [i, operand] of operands.entries()) {
      if (i === 0 && operand.kind === 'parameter' && readsPart(scalar))
        this.#partial.add(operand.index);
      else this.add(operand);
    }
  }
}

function readsPart(scalar: Scalar): boolean {
  if (scalar.kind !== 'call') return scalar.kind === 'is null';
  // A read filter keeps the arguments of a call that depends on the row.
  return (
    scalar.fn.routine === undefined &&
    PART_READS.test(scalar.fn.name) &&
    columnsIn(scalar).size === 0
  );
}
