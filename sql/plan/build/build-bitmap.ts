/**
 * Builds the index side of a bitmap scan: plan nodes that return the primary keys of matching rows. See
 * sql/optimize/bitmap-path.ts.
 */
import type { ScanRel } from '../../algebra/rel.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { piecesReaderOf } from '../../exec/indexes/entry-readers.ts';
import { BitmapAnd } from '../../exec/operators/bitmap-scan.ts';
import { tableRows } from '../../optimize/estimate.ts';
import { appendBranches } from '../branches.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { ScanOperator } from '../../exec/operators/scan-operators.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import type { BitmapUnion } from '../../optimize/bitmap-path.ts';
import { rowsIn } from '../../optimize/bitmap-path.ts';
import { compileCountedAccess } from '../scans/counted-access.ts';
import type { PlanNode } from '../plan-node.ts';
import { formatScalar } from '../explain/format-scalar.ts';

interface BitmapParts {
  readonly scan: ScanRel;
  readonly env: RowEnv;
  readonly sourceOf: (frame: Frame) => RowSource;
  /** Wraps a node with instrumentation for EXPLAIN ANALYZE, if that is enabled. */
  readonly watched: (node: PlanNode) => PlanNode;
}

const OF_KEYS = { columns: [], isOrdered: false, details: [], children: [] };

export function buildBitmap(unions: readonly BitmapUnion[], parts: BitmapParts): PlanNode {
  return unions
    .map((union) => unionNode(union, parts))
    .reduce((fewer, more) =>
      parts.watched({
        ...OF_KEYS,
        children: [fewer, more],
        rows: Math.max(1, (fewer.rows * more.rows) / tableRows(parts.scan)),
        title: 'BitmapAnd',
        open: (frame) => new BitmapAnd(fewer.open(frame), more.open(frame), frame.execution),
      }),
    );
}

function unionNode(union: BitmapUnion, parts: BitmapParts): PlanNode {
  const children = union.map((path) => parts.watched(indexNode(path, parts)));
  const [only] = children;
  if (only !== undefined && children.length === 1) return only;
  return parts.watched({
    ...OF_KEYS,
    children,
    rows: rowsIn(union),
    title: 'BitmapOr',
    open: (frame) => appendBranches(children, frame),
  });
}

function indexNode(path: AccessPath, { scan, env, sourceOf }: BitmapParts): PlanNode {
  const codec = codecOf(scan.table);
  const read = piecesReaderOf(codec, path.isPrimary);
  const spec = {
    codec,
    fence: codec.keyFence,
    withKey: false,
    isPrimary: true,
    isReverse: false,
    read,
  };
  const access = compileCountedAccess(scan.table, path, env);
  const shown = [...path.served].map(formatScalar);
  return {
    ...OF_KEYS,
    rows: path.rows,
    cost: () => ({ startup: 0, total: path.rows }),
    title: `Bitmap Index Scan on ${path.index.name}`,
    details: shown.length === 0 ? [] : [`Index Cond: ${shown.join(' AND ')}`],
    open: (frame) => {
      const input = {
        access: () => (access.yielding ?? access)(frame),
        predicate: undefined,
        source: sourceOf(frame),
        limit: Infinity,
      };
      return new ScanOperator(spec, input, frame.execution);
    },
  };
}
