/** Recognizes a relation that has at most one row: a row that is named by its primary key, or one row of VALUES. */
import { must } from '../../../base/assert.ts';
import type { LimitRel, ProjectItem, Rel, ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { isVolatile } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { usesRevision } from '../../binder/revision-column.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { isOneTime, split } from '../../optimize/push-filters.ts';
import { staysSmall, substitution } from '../../optimize/substitution.ts';
import type { ScanNode } from '../build/build-scan.ts';

export interface RowSource {
  /** Undefined for VALUES. */
  readonly lookup: { readonly scan: ScanRel; readonly node: ScanNode } | undefined;
  /** The conditions that do not depend on the row. If one fails, nothing is read or locked. */
  readonly preconditions: readonly Scalar[];
  /** The conditions on the row, in the order in which they must be tested. Those of row security come first. */
  readonly conditions: readonly Scalar[];
  readonly limit: Pick<LimitRel, 'limit' | 'offset'> | undefined;
  /** The requested values, as expressions over the columns of the scan. */
  readonly outputs: readonly Scalar[];
}

/** `wanted` are columns of `root`, and `scans` are the scans of its plan. Returns undefined for any other relation. */
export function rowSourceOf(
  root: Rel,
  wanted: readonly Scalar[],
  scans: readonly ScanNode[],
): RowSource | undefined {
  let outputs: readonly Scalar[] | undefined = wanted;
  let sortKeys: readonly Scalar[] = [];
  let limit: LimitRel | undefined;
  let isLocked = false;
  const preconditions: Scalar[] = [];
  let conjuncts: readonly Scalar[] = [];
  for (let rel = root; outputs !== undefined && sortKeys.every(isColumn); rel = rel.input) {
    switch (rel.kind) {
      case 'project': {
        outputs = inlined(outputs, rel.items);
        sortKeys = sortKeys.map(substitution(rel.items));
        break;
      }
      case 'sort':
        sortKeys = [...sortKeys, ...rel.keys.map(({ expr }) => expr)];
        break;
      case 'limit':
        // A program computes its outputs before OFFSET skips the row.
        if (limit !== undefined || rel.ties !== undefined || !outputs.every(isColumn))
          return undefined;
        limit = rel;
        break;
      case 'lock':
        isLocked = true;
        break;
      case 'filter': {
        const { yes: oneTime, no: others } = split(conjunctsOf(rel.condition), isOneTime);
        if (others.length > 0 && rel.input.kind !== 'scan') return undefined;
        preconditions.push(...oneTime);
        conjuncts = others;
        break;
      }
      case 'values': {
        const [row] = rel.rows;
        if (row === undefined || rel.rows.length > 1) return undefined;
        outputs = inlined(
          outputs,
          rel.columns.map((column, i) => ({ column, expr: row[i] as Scalar })),
        );
        return outputs && { lookup: undefined, preconditions, conditions: [], limit, outputs };
      }
      case 'scan': {
        const scan = rel;
        const node = scans.find(({ byKey }) => byKey?.keyColumn === scan.keyColumn.id);
        if (node === undefined || isLocked !== (node.byKey?.lock !== undefined)) return undefined;
        const { yes: oneTime, no: guard } = split(conjunctsOf(scan.guard), isOneTime);
        const { yes: late, no: early } = split(conjuncts, (each) => usesRevision(each, scan));
        const conditions = [guard, early, late]
          .map((group) => group.filter((each) => !node.path.covered.has(each)))
          .flatMap((group) => (group.length === 0 ? [] : and(group)));
        preconditions.push(...oneTime);
        return { lookup: { scan, node }, preconditions, conditions, limit, outputs };
      }
      default:
        return undefined;
    }
  }
  return undefined;
}

function isColumn({ kind }: Scalar): boolean {
  return kind === 'column';
}

/**
 * Replaces columns with their expressions. Returns undefined if an output grows too large, or unless each volatile
 * expression is then evaluated just once.
 */
function inlined(
  outputs: readonly Scalar[],
  items: readonly ProjectItem[],
): readonly Scalar[] | undefined {
  for (const { column, expr } of items) {
    if (!isVolatile(expr)) continue;
    const uses = outputs.filter((each) => each.kind === 'column' && each.id === column.id);
    if (uses.length !== 1 || !outputs.every(isColumn)) return undefined;
  }
  const result = outputs.map(substitution(items));
  return result.every((each, i) => staysSmall(must(outputs[i]), each, items)) ? result : undefined;
}
